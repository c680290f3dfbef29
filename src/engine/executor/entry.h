/*
 * Receives the calls of an engine on one store.
 *
 * Any thread may call these functions, with no lock held unless noted. An accepted asynchronous call gets exactly
 * one callback, and a rejected one gets none.
 */
#ifndef ENGINE_EXECUTOR_ENTRY_H
#define ENGINE_EXECUTOR_ENTRY_H

#include "engine/executor/call.h"

/* For the vtable. */
enum ff_rc executor_call(struct engine *, enum op_id, const void *args, void *result,
                         struct ff_error *) MUST_USE;
enum ff_rc executor_call_async(struct engine *, enum op_id, const void *args, bool is_converted,
                               engine_done_fn *, void *user, struct ff_error *) MUST_USE;
/* The steps of executor_call_async. An error frees the call. */
struct call *call_new_async(const struct engine *, enum op_id, const void *args, engine_done_fn *,
                            void *user);
enum ff_rc call_start_async(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Also frees the memory that its result still owns. */
void call_free_async(struct call *);

/* Hands an asynchronous call to its pool, the service thread or engine_step. */
void call_defer(struct engine *, struct call *);
/* The same with the engine's lock held. */
void call_defer_locked(struct engine *, struct call *);
/* Runs a deferred read, direct composite or read of a watch. */
void call_run_deferred(struct engine *, struct call *);

#endif
