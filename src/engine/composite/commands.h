/*
 * apply_commands as a composite, and the wake-ups of watch_runs.
 */
#ifndef ENGINE_COMPOSITE_COMMANDS_H
#define ENGINE_COMPOSITE_COMMANDS_H

#include "engine/impl.h"

enum ff_rc commands_build(struct engine *, struct call *, struct ff_error *) MUST_USE;
enum ff_rc commands_finish(struct engine *, struct call *, void *view, struct arena *,
                           struct ff_error *) MUST_USE;

/* Builds call.run_watch, the table of the runs that the call watches. */
enum ff_rc run_watch_begin(struct engine *, struct call *, struct ff_error *) MUST_USE;
void run_watch_end(struct call *);
/* Whether the call must read again after a commit that wrote this run. */
bool run_watch_wakes(const struct call *, const struct execution *);
/* Whether the call lists this lease among its idle runs. */
bool run_watch_lists_idle(const struct call *, struct uuid run, uint64_t lease_epoch);

enum ff_rc running_check_count(struct ff_running_steps, struct ff_error *) MUST_USE;
/* Adds a request for each running step. `handle` is their lease, or NULL if each names its own. The requests fail if
 * the lease is gone, which callers ignore. */
void running_request(struct engine *, struct call *, struct ff_running_steps,
                     const struct ff_handle *handle);

#endif
