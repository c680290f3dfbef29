/*
 * Task definitions and the workers that register them. See doc/guides/workers.md.
 *
 * A worker registers its tasks when it starts. The engine then applies a task's current definition to every run of the
 * task, however the run was submitted. Settings in the submission take precedence.
 *
 * A task can have several definitions during a deploy. The current one is the most recently introduced definition that
 * has a live worker. If none has a live worker, the current definition doesn't change.
 */
#ifndef FLOWFABRIC_TASK_H
#define FLOWFABRIC_TASK_H

#include "flowfabric/invocation.h"

#ifdef __cplusplus
extern "C" {
#endif

/* A schedule of a task. Its runs have the input `{}`. */
struct ff_task_schedule {
  struct ff_str cron, zone; /* as `expression` and `zone` in ff_calendar_next */
};
struct ff_task_schedules {
  const struct ff_task_schedule *items;
  size_t count;
};

struct ff_task_definition {
  struct ff_str name; /* 1 to 256 bytes, without control characters */
  struct ff_str definition; /* a hash of up to 64 bytes, without white space; absent = a hash of the other fields */
  struct ff_str lane_id; /* absent = the name, with '_' for each byte that a queue cannot have, cut to 64 bytes */
  uint32_t retries; /* of the run and of each step */
  struct ff_str backoff FF_JSON; /* JSON, as in a retry policy; absent = exponential */
  uint64_t timeout_ms, deadline_ms; /* for one attempt and for the whole run; 0 = none */
  struct ff_strs limits; /* at most 4 */
  struct ff_str share;
  struct ff_str budget FF_JSON;       /* a JSON object of units and amounts, such as {"tokens":1000} */
  struct ff_task_schedules schedules; /* at most 16 */
  uint64_t retention_ms;              /* of finished runs; 0 = the engine's default */
  uint32_t batch_size;                /* at most 1,000; 0 = the task takes no batches */
  uint64_t batch_wait_ms;             /* at most a day */
  struct ff_str input_schema FF_JSON; /* JSON of up to 256 KiB, which check_input and edit_run use */
};
struct ff_task_definitions {
  const struct ff_task_definition *items;
  size_t count;
};

/* Further fields of the task definition at the same position. */
struct ff_task_options {
  struct ff_str cancellation; /* `all` (the default) or `once`: see deliver_cancel in the worker protocol */
  bool no_history; /* a run that completes on its first invocation stores no events or result, and is deleted soon */
  bool after_failure; /* a run that fails, times out or is cancelled starts a run of the task NAME.after_failure */
  struct ff_pairs limit_by; /* names of limits, each with a JSON pointer to its key in the run's input */
  struct ff_strs on, cancel_on; /* the published events that start and cancel its runs, at most 16 of each */
};
struct ff_task_options_list {
  const struct ff_task_options *items;
  size_t count;
};

/* Has no effect on new runs. */
struct ff_strict_level {
  uint32_t level; /* 0 or 1 */
};
struct ff_strict_levels {
  const struct ff_strict_level *items;
  size_t count;
};

/* How the after_failure handler of the task definition at the same position starts. */
struct ff_handler_start {
  bool immediate; /* without waiting for the steps that are still running */
};
struct ff_handler_starts {
  const struct ff_handler_start *items;
  size_t count;
};

/* Further settings that the task definition at the same position gives its runs. */
struct ff_run_settings {
  uint64_t expires_ms; /* as start_within_ms in a policy, for a run without its own expiry; 0 = none */
  uint64_t failure_retention_ms; /* of failed and expired runs; 0 = retention_ms */
  struct ff_strs inherit_tags; /* at most 16 names of tags that the run's children get too */
};
struct ff_run_settings_list {
  const struct ff_run_settings *items;
  size_t count;
};

/* As in set_limit. */
struct ff_limit_definition {
  struct ff_str name;
  uint32_t running, open;
  struct ff_str per;
};
struct ff_limit_definitions {
  const struct ff_limit_definition *items;
  size_t count;
};

/* Another live worker on the same machine. */
struct ff_neighbor {
  struct ff_str worker_instance_id;
  uint32_t pid;
  struct ff_str process_start;
};
struct ff_neighbors {
  const struct ff_neighbor *items;
  size_t count;
};

/*
 * Registers a worker with its task definitions and limits, and updates the schedules of its tasks, in one commit.
 * Repeating the call is safe. A worker that registers again replaces its list of tasks.
 *
 * If `machine`, `pid` and `process_start` identify a process on the engine's own machine, the engine watches that
 * process and retires the worker when the process exits.
 *
 * Outcomes: registered; refreshed (the worker was already live).
 *
 * Errors: invalid_input (the field is a path such as `tasks[2].backoff`).
 */
struct ff_register_tasks_args {
  uint32_t size;
  struct ff_str worker_instance_id; /* 1 to 256 bytes, without white space */
  struct ff_str worker_id;          /* absent = worker_instance_id */
  uint64_t liveness_ttl_ms;         /* 1 to 86,400,000 */
  struct ff_str host, sdk;          /* at most 256 bytes each, as are machine, process_start and app */
  uint32_t pid, slots;
  struct ff_str machine, process_start;
  struct ff_str app;                  /* the schedules of tasks that this app omits end after a while */
  struct ff_strs lanes;               /* at most 10,000; empty = the queues of the tasks */
  struct ff_task_definitions tasks;   /* at most 10,000 */
  struct ff_limit_definitions limits; /* at most 1,000 */
  bool keep_schedules; /* the caller may not change schedules, so its definitions leave them as they are */
  bool keep_limits;    /* the caller may create limits, but a change to a stored limit only produces a warning */
  struct ff_task_options_list options; /* empty, or one for each task */
  struct ff_strs features FF_OMIT_EMPTY; /* that the worker implements; unknown names are ignored */
  struct ff_strict_levels strict FF_OMIT_EMPTY; /* empty, or one for each task */
  struct ff_handler_starts handlers FF_OMIT_EMPTY; /* empty, or one for each task */
  struct ff_run_settings_list settings FF_OMIT_EMPTY; /* empty, or one for each task */
};
struct ff_register_tasks_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_expiry_ms;
  struct ff_strs warnings; /* for the worker's log */
  struct ff_neighbors neighbors;
  struct ff_strs features FF_OMIT_EMPTY; /* the optional parts of the worker protocol that the store supports */
};
FF_OPERATION(register_tasks, .summary = "Registers a worker with its task definitions",
             .class = "composite", .runs_in = "engine", .scopes = "admin",
             .required = "worker_instance_id liveness_ttl_ms", .outcomes = "registered refreshed",
             .route = "registration");

struct ff_lost_lease {
  uint32_t index; /* in the list of leases */
};
struct ff_lost_leases {
  const struct ff_lost_lease *items;
  size_t count;
};
struct ff_handover_lease {
  uint32_t index; /* in `leases` */
};
struct ff_handover_leases {
  const struct ff_handover_lease *items;
  size_t count;
};
#define FF_RENEW_CLAIMS_MAX 100
/*
 * Keeps a worker live and renews up to 10,000 of its leases, in one commit. Each lease is extended by the duration that
 * it was claimed with. The leases are renewed even if the worker is not registered.
 *
 * Outcomes: refreshed; not_registered (call register_tasks again).
 *
 * Errors: invalid_input.
 */
struct ff_renew_worker_args {
  uint32_t size;
  struct ff_str worker_instance_id;
  struct ff_renew_items leases;
  struct ff_strs claims; /* request IDs: the leases that these claims gave the worker are renewed too */
  struct ff_running_steps running;
  bool stopping FF_OMIT_EMPTY; /* the worker is shutting down, and claims no more runs */
};
struct ff_renew_worker_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_lost_leases lost; /* leases that the worker no longer holds */
  /* With `stopping`: the runs that another live worker, which is not stopping, can claim. */
  struct ff_handover_leases handover FF_OMIT_EMPTY;
};
FF_OPERATION(renew_worker, .summary = "Keeps a worker live and extends its leases",
             .class = "write", .runs_in = "engine", .scopes = "work",
             .required = "worker_instance_id", .outcomes = "refreshed not_registered",
             .route = "custom");

/*
 * Removes a worker from the registry. With `crashed`, also returns the worker's runs to their queues without waiting
 * for their leases to expire. This counts as a lost worker for each run, and does not use a retry.
 * With `frozen`, it counts only for the runs whose leases are in `overdue`.
 *
 * Outcomes: marked; not_registered (the runs of a crashed worker are still requeued).
 *
 * Errors: invalid_input.
 */
struct ff_retire_worker_args {
  uint32_t size;
  struct ff_str worker_instance_id;
  bool crashed;
  bool frozen;
  struct ff_renew_items overdue;
  struct ff_running_steps running;
};
struct ff_retire_worker_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t reclaimed; /* number of leases that were revoked */
};
FF_OPERATION(retire_worker, .summary = "Removes a worker, and requeues its runs if it crashed",
             .class = "composite", .runs_in = "engine", .scopes = "work",
             .required = "worker_instance_id", .outcomes = "marked not_registered",
             .route = "custom");

/* A definition that has live workers. */
struct ff_task_deployment {
  struct ff_str definition;
  uint32_t workers;
};
struct ff_task_deployments {
  const struct ff_task_deployment *items;
  size_t count;
};
struct ff_registered_task {
  struct ff_task_definition current; /* has input_schema only if list_tasks was given a name */
  struct ff_str app;
  int64_t registered_at, updated_at; /* when the task was first registered, and when `current` became current */
  int64_t paused_at;                 /* 0 = not paused */
  bool lane_paused;                  /* its queue is paused or disabled */
  bool orphaned;                     /* its schedules still fire, but its workers were replaced by workers without it */
  struct ff_task_deployments deployments; /* newest definition first */
};
struct ff_registered_tasks {
  const struct ff_registered_task *items;
  size_t count;
};
/* The queue of a task. */
struct ff_task_queue {
  uint8_t state FF_ENUM(lane_state);
  uint32_t workers; /* live workers that define the task and serve this queue */
};
struct ff_task_queues {
  const struct ff_task_queue *items;
  size_t count;
};
/*
 * Lists the registered tasks, sorted by name. With `name`, returns only that task, or none. `limit` is the page size
 * (0 = 100, at most 1,000). To fetch the next page, pass the previous page's next_cursor as `cursor`.
 *
 * Errors: invalid_input.
 */
struct ff_list_tasks_args {
  uint32_t size;
  struct ff_str name, cursor;
  uint32_t limit;
};
struct ff_list_tasks_result {
  struct ff_memory *memory;
  struct ff_registered_tasks tasks;
  struct ff_str next_cursor; /* absent on the last page */
  struct ff_task_queues queues; /* one for each task, in the same order */
};
FF_OPERATION(list_tasks, .summary = "Lists the registered tasks", .class = "read",
             .scopes = "read", .route = "home");

/*
 * Pauses or resumes a task. No worker claims the runs of a paused task, whichever queue they are in. Runs that are
 * executing continue until they finish or suspend, and new runs are still accepted.
 *
 * Outcomes: set; already_set.
 *
 * Errors: invalid_input; task_not_found (no worker has registered the task); state_changed (the task has been paused
 * again since `paused_at`).
 */
struct ff_set_task_state_args {
  uint32_t size;
  struct ff_str name;
  struct ff_str state; /* `paused` or `active` */
  int64_t paused_at FF_OMIT_EMPTY; /* of the pause to end, as the caller saw it; 0 = any pause */
};
struct ff_set_task_state_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_task_state, .summary = "Pauses or resumes a task", .class = "write",
             .scopes = "operate", .audit = "always", .required = "name state",
             .outcomes = "set already_set", .route = "definition");

#ifdef __cplusplus
}
#endif
#endif
