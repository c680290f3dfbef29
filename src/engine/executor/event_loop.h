/*
 * The executor's side of the shortcuts for a server's event loop, which engine.h describes.
 */
#ifndef ENGINE_EXECUTOR_EVENT_LOOP_H
#define ENGINE_EXECUTOR_EVENT_LOOP_H

#include "engine/executor/call.h"

/* Whether the calling thread has called engine_attach_loop. */
bool event_loop_is_attached(const struct engine *);
/* Returns true if the calling thread will lead the write that it has queued, or wake the writer thread later. */
bool event_loop_defers_write(struct engine *);
/* Replaces call_answered for a call with `is_from_loop`, and frees it. No lock may be held. */
void event_loop_deliver(struct engine *, struct call *);

/* On a network store, one thread at a time leads small asynchronous writes, so that later ones share a commit. */
bool writer_role_take(struct engine *) MUST_USE;
void writer_role_release(struct engine *);
/* Heartbeats queue up during a stalled write, so leases get the same grace as after a pause. */
void writer_role_report_stall(struct engine *);

#endif
