/*
 * The composites of flowfabric/task.h, and the watch over worker processes on this machine.
 */
#ifndef ENGINE_COMPOSITE_TASKS_H
#define ENGINE_COMPOSITE_TASKS_H

#include "engine/executor/call.h"

enum ff_rc register_tasks_build(struct engine *, struct call *, struct ff_error *) MUST_USE;
enum ff_rc register_tasks_finish(struct engine *, struct call *, void *view, struct arena *,
                                 struct ff_error *) MUST_USE;
enum ff_rc renew_worker_build(struct engine *, struct call *, struct ff_error *) MUST_USE;
enum ff_rc renew_worker_finish(struct engine *, struct call *, void *view, struct arena *,
                               struct ff_error *) MUST_USE;
enum ff_rc retire_worker_run(struct engine *, const void *args, void *result,
                             struct ff_error *) MUST_USE;

/* ---- local_workers.c ---- */

/* Guarded by engine.lock. */
struct local_workers {
  struct local_worker *first;
  _Atomic int64_t check_at; /* engine time; 0 = there is no process to watch */
};

/* The duty that retires the workers whose processes have exited. */
int64_t local_workers_left_ms(const struct engine *, int64_t now);
bool local_workers_check(struct engine *, int64_t now);
void local_workers_fini(struct engine *);

#endif
