/*
 * Watches are calls such as wait_execution that read, and read again after a change. A watch joins the waiters
 * (waiters.h) before each read, so it misses no commit.
 *
 * Only the call's owner (call.h) may call these functions, with no lock held.
 */
#ifndef ENGINE_EXECUTOR_WAIT_H
#define ENGINE_EXECUTOR_WAIT_H

#include "engine/executor/call.h"
#include "engine/executor/read_batch.h"

bool op_watches(enum op_id);
enum ff_rc wait_arguments(struct engine *, struct call *, struct ff_error *) MUST_USE;
enum ff_rc wait_blocking(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Reads once. Sets *over if the call has its result. */
enum ff_rc wait_look(struct engine *, struct call *, bool *over, struct ff_error *) MUST_USE;
/* The parts of wait_look, for calls that need one read. wait_take_result returns `over`. */
bool wait_is_read(enum op_id);
void wait_plan_read(struct engine *, struct call *, struct arena *, struct read *);
bool wait_take_result(struct call *, const void *result);
/* Returns true, with the call's result set, if what this engine has committed ends the wait (watch_cache.h). */
bool wait_end_from_cache(struct engine *, struct call *, const struct caller *, struct arena *);
/* Around each read of an asynchronous call, which then finishes, waits or is deferred again. */
void wait_begin_look(struct engine *, struct call *);
void wait_end_look(struct engine *, struct call *);
void wait_fini(struct call *);

#endif
