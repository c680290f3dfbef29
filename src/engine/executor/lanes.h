/*
 * The queues that this engine knows to be registered, so that a new run needs no registration. A queue is added only
 * after its commit, and is never removed.
 *
 * The module has its own lock. Any thread may call these functions, except for the duty.
 */
#ifndef ENGINE_EXECUTOR_LANES_H
#define ENGINE_EXECUTOR_LANES_H

#include "engine/common/base.h"

bool lane_known(struct engine *, struct ff_str lane);
void lane_learn(struct engine *, struct ff_str lane);
/* The store was unreachable, and a failover may have lost its latest registrations. */
void lanes_doubt(struct engine *);
bool lanes_are_doubted(const struct engine *);
/* The duty that then registers all known queues again. */
int64_t lanes_left_ms(const struct engine *, int64_t now);
void lanes_assure(struct engine *);
/* Registers the queues in FF_LANES (ID-10, RC-16; LN-2). */
enum ff_rc lanes_seed(struct engine *, struct ff_error *) MUST_USE;
/* Declares the rows that lanes_seed reads. */
void lanes_declare_seeds(struct declare *);

#endif
