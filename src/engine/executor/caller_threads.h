/*
 * What the API and the server need to know about the threads that call an engine. The state is thread-local, so
 * there are no locks.
 */
#ifndef ENGINE_EXECUTOR_CALLER_THREADS_H
#define ENGINE_EXECUTOR_CALLER_THREADS_H

#include "engine/common/handle.h"

/* Whether the service thread is running a callback here. It must not wait for an engine to close. */
bool engine_in_callback(void);

/*
 * Shortcuts for the event loop of a server, on a network store without shards.
 *
 * The callbacks of an attached thread's calls can run on any thread, concurrently, and must not block. If the thread
 * sets `commits`, a write that finds the engine idle wakes no other thread. The thread must then call
 * engine_loop_begin_commit before it sleeps. If that returns true, it must call engine_loop_commit, which waits for the
 * store.
 */
bool engine_supports_loops(const struct engine *);
void engine_attach_loop(struct engine *, bool commits);
bool engine_loop_begin_commit(void) MUST_USE;
void engine_loop_commit(void);

#endif
