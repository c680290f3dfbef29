/*
 * Decides which commits wake a call of worker_events.
 *
 * The call's owner (call.h) begins and ends its table. Other threads read the table with the engine's lock held.
 */
#ifndef ENGINE_EXECUTOR_RUN_WATCH_H
#define ENGINE_EXECUTOR_RUN_WATCH_H

#include "engine/executor/call.h"

/* Builds call.run_watch, the table of the runs that the call watches. */
enum ff_rc run_watch_begin(struct engine *, struct call *, struct ff_error *) MUST_USE;
void run_watch_end(struct call *);
/* Whether the call must read again after a commit that wrote this run. */
bool run_watch_wakes(const struct call *, const struct execution *);
/* Whether the call lists this lease among its idle runs. */
bool run_watch_lists_idle(const struct call *, struct uuid run, uint64_t lease_epoch);

#endif
