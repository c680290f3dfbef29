/*
 * The composites of flowfabric/task.h.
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

#endif
