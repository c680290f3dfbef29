/*
 * The pause of a single run, which is `execution.paused_at`.
 *
 * Operations treat a paused run like any other, so its timers, signals and children continue. When one of them leaves
 * the run ready, pause_follow puts it on hold in the same commit. Claims therefore never see a paused run.
 */
#ifndef OP_EXECUTION_PAUSE_H
#define OP_EXECUTION_PAUSE_H

#include "op/execution/execution.h"

/* Runs after every operation that has staged a paused run. */
enum ff_rc pause_follow(struct tx *, struct execution *) MUST_USE;
/* Whether the run is paused or on an operator's hold, including a hold that dependencies have interrupted. */
bool pause_or_hold_applies(const struct execution *);
/* Ends both. */
enum ff_rc pause_end(struct tx *, const struct execution *, struct ff_error *) MUST_USE;

#endif
