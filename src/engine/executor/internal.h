/*
 * The engine's own writes, for direct composites and duties.
 *
 * These functions block until the commit, so the thread must hold no lock, reader session or writer slot. They also
 * work in a manual engine, and while the engine is closing.
 */
#ifndef ENGINE_EXECUTOR_INTERNAL_H
#define ENGINE_EXECUTOR_INTERNAL_H

#include "engine/executor/call.h"

/* Runs one operation as a transaction. `out` gets its result, whose strings and lists are invalid. */
enum ff_rc run_step(struct engine *, enum op_id, const void *args, void *out,
                    struct ff_error *) MUST_USE;
/* Runs the requests of a call. Each request has its own outcome, even if this returns FF_OK. */
enum ff_rc internal_run(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Also fails with the error of the first request that failed. The call may have no requests. */
enum ff_rc internal_run_all(struct engine *, struct call *, struct ff_error *) MUST_USE;

/* Call between two commits. Serves other calls until little of SQLite's redo log is
 * missing from its tables. A large backlog takes memory, and a full one blocks every write. */
void internal_pace(struct engine *);

#endif
