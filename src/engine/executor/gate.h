/*
 * Limits the asynchronous calls and stream reads that are in progress. A call above a limit fails at once with
 * resource_exhausted.
 *
 * The counts are atomic, so any thread may call these functions with any lock.
 */
#ifndef ENGINE_EXECUTOR_GATE_H
#define ENGINE_EXECUTOR_GATE_H

#include "engine/executor/call.h"

enum ff_rc gate_configure(struct engine *, struct ff_error *) MUST_USE;
/* Counts the call even on error, so always call gate_leave_async. */
enum ff_rc gate_enter_async(struct engine *, const struct call *, struct ff_error *) MUST_USE;
void gate_leave_async(struct engine *, const struct call *);
/* These do nothing for other operations. */
enum ff_rc gate_enter_stream(struct engine *, enum op_id, struct ff_error *) MUST_USE;
void gate_leave_stream(struct engine *, enum op_id);

#endif
