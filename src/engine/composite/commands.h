/*
 * worker_commands as a composite.
 */
#ifndef ENGINE_COMPOSITE_COMMANDS_H
#define ENGINE_COMPOSITE_COMMANDS_H

#include "engine/executor/call.h"

enum ff_rc commands_build(struct engine *, struct call *, struct ff_error *) MUST_USE;
enum ff_rc commands_finish(struct engine *, struct call *, void *view, struct arena *,
                           struct ff_error *) MUST_USE;

enum ff_rc running_check_count(struct ff_running_steps, struct ff_error *) MUST_USE;
/* Adds a request for each running step. `handle` is their lease, or NULL if each names its own. The requests fail if
 * the lease is gone, which callers ignore. */
void running_request(struct engine *, struct call *, struct ff_running_steps,
                     const struct ff_handle *handle);

#endif
