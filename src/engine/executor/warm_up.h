/*
 * Starts what an engine needs for more than a few submissions: the other writers, the listener and the scanners.
 *
 * On a network store, each of these costs a connection or many round trips, and a script that submits a run and exits
 * needs none of them. Such an engine therefore starts cold, with one writer. It warms up at the first call that may
 * need more or that finds the writer busy, after a few commits, or after half a second. Every other engine is warm from
 * its start, including a standalone server and the members of a sharded store.
 */
#ifndef ENGINE_EXECUTOR_WARM_UP_H
#define ENGINE_EXECUTOR_WARM_UP_H

#include "engine/executor/batch.h"

/* ---- while the engine opens ---- */

/* Opens the writer slots, or only the first if the engine may start cold. */
enum ff_rc warm_up_open_writers(struct engine *, struct ff_error *) MUST_USE;
/* Opens the remaining slots, so that the engine starts warm after all. */
enum ff_rc warm_up_before_start(struct engine *, struct ff_error *) MUST_USE;
/* Listens for the hints of other engines, unless the engine is cold. */
enum ff_rc warm_up_start(struct engine *, struct ff_error *) MUST_USE;

/* ---- afterwards; any thread ---- */

/* The engine is listening when this returns. The scanner thread opens the other writers. */
void warm_up_now(struct engine *);
void warm_up_for_call(struct engine *, enum op_id);
/* If the engine is cold and its writer is free, this thread's reads use that connection instead of opening another one.
 * The thread must not write until it has returned the result, which may be NULL. */
struct batch *warm_up_borrow_writer(struct engine *);
void warm_up_return_writer(struct batch *);
/* A cold engine has no connection for hints, so the batch's leader sends the hint on the writer's. */
void warm_up_after_batch(struct batch *);

/* The duty. */
int64_t warm_up_left_ms(const struct engine *, int64_t now);
bool warm_up_run(struct engine *, int64_t now);

#endif
