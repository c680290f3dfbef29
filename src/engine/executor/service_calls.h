/*
 * The calls of the service thread (background/service.h): deferred calls and callbacks. Its callbacks never overlap.
 *
 * No lock may be held unless noted.
 */
#ifndef ENGINE_EXECUTOR_SERVICE_CALLS_H
#define ENGINE_EXECUTOR_SERVICE_CALLS_H

#include "engine/executor/call.h"

/* Marks the calling thread as the engine's service thread. */
void service_attach(const struct engine *);
/* Runs the deferred calls and the callbacks, and returns whether there were any. */
bool service_answer(struct engine *);
/* Serves other calls between the steps of a long call. Does nothing on other threads. */
void service_give_way(struct engine *);
/* The same between the commits of a duty. */
void duties_give_way(struct engine *);
/* Makes the thread wake up in time for a call that starts to wait. Any thread, with the engine's lock. */
void service_look_by(struct engine *, const struct call *);
/* The interval at which the thread polls for the waiting calls. */
int64_t service_poll_ms(const struct engine *);

#endif
