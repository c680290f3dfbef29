/*
 * Operating a deployment: counting runs, previewing a retry, ending a backoff, and reading what happened to steps and
 * approvals. The console and the command line are built on these operations.
 */
#ifndef FLOWFABRIC_OPERATE_H
#define FLOWFABRIC_OPERATE_H

#include "flowfabric/lifecycle.h"
#include "flowfabric/read.h"
#include "flowfabric/step.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Runs that have the same status, task, queue, error type and throttling limit. */
struct ff_run_group {
  uint8_t status FF_ENUM(run_status);
  struct ff_str task, queue, error_type, throttled_by;
  uint32_t count;
  uint32_t children;            /* number of these runs that have a parent */
  bool more;                    /* `count` is a lower bound */
  int64_t oldest_at, latest_at; /* the earliest and latest times at which these runs entered the status */
  struct ff_str message;        /* the first line of the latest error, up to 300 bytes */
};
struct ff_run_groups {
  const struct ff_run_group *items;
  size_t count;
};
/*
 * Counts the runs that match a filter, in up to 1,000 groups, largest first. The call examines the newest 1,000
 * candidates and then up to `filter.limit` runs of each status (0 = 500, at most 1,000). A rare status is therefore
 * counted exactly, however many runs have other statuses. The filter's order is ignored.
 *
 * A larger number of unfinished runs comes from a count that all callers share, which can be some seconds old. The
 * call may wait up to 3 seconds for it, and `children` is then an estimate. This needs an unlimited caller, a
 * `filter.limit` of 0 or at least 100, and no filters other than status, state, task, queue and limit.
 *
 * Failures can be counted in pages. Select the status failed or timed_out with `ended_from`, pass each `next_cursor`
 * as the filter's cursor, and add up the groups.
 *
 * Errors: invalid_input.
 */
struct ff_count_runs_args {
  uint32_t size;
  struct ff_query_executions_args filter;
};
struct ff_count_runs_result {
  struct ff_memory *memory;
  struct ff_run_groups groups;
  struct ff_strs more; /* the statuses that may have more runs than were counted */
  struct ff_str next_cursor; /* if set, `more` refers to the following pages */
};
FF_OPERATION(count_runs, .summary = "Counts runs by status, task, queue and error type",
             .class = "read", .scopes = "read", .route = "all");

/* Stuck runs that have the same cause, task, queue and need. */
struct ff_stuck_group {
  struct ff_str cause; /* such as no_worker or no_key; later releases may add causes */
  struct ff_str task, queue;
  struct ff_str needs;   /* the ID of the missing key, or the missing capabilities */
  struct ff_str message; /* the problem and its remedy */
  uint32_t count;
  struct ff_id execution_id; /* the run that has waited longest */
  int64_t oldest_at;         /* when its wait began */
};
struct ff_stuck_groups {
  const struct ff_stuck_group *items;
  size_t count;
};
/*
 * Counts the runs that cannot continue without intervention, in up to 100 groups for each cause. The call examines a
 * bounded number of runs. doc/guides/operations.md lists the causes.
 */
struct ff_count_stuck_runs_args {
  uint32_t size;
};
struct ff_count_stuck_runs_result {
  struct ff_memory *memory;
  struct ff_stuck_groups groups; /* sorted by cause, queue and task */
  bool more;                     /* a backlog was only partly examined */
};
FF_OPERATION(count_stuck_runs, .summary = "Counts stuck runs by cause, task and queue",
             .class = "read", .scopes = "read", .route = "all");

/* In kept_steps, all steps with this name. In repeated_steps, one step. */
struct ff_planned_step {
  struct ff_str name, key;
  struct ff_str status; /* of a repeated step: completed, failed, retrying, timed_out or withdrawn */
  uint32_t count;       /* in kept_steps, the number of steps with this name */
};
struct ff_planned_steps {
  const struct ff_planned_step *items;
  size_t count;
};
struct ff_planned_run {
  struct ff_id execution_id, parent;
  struct ff_str task, key;
  /* `resume` keeps saved steps. `restart` runs every step again. `blocked` is a child that its parent cannot resume,
   * and `reason` says why. */
  struct ff_str action, reason;
  uint32_t kept, repeated;
  struct ff_planned_steps kept_steps, repeated_steps; /* up to 100 of each */
};
struct ff_planned_runs {
  const struct ff_planned_run *items;
  size_t count;
};
/*
 * Reports what replay_execution would do with the same arguments, and changes nothing. `runs` has the run itself and
 * then up to 99 descendants that would run again. `kept` and `repeated` count the steps of up to 1,000 runs. The plan
 * assumes that the task function starts the same children with the same input.
 *
 * If replay_execution would reject the arguments because the run continued after a failed step, the plan is that of a
 * retry from the step that from_step and from_key name. That is the step that ended the run if no step started after
 * it, and otherwise the first failed step.
 *
 * Errors: those of replay_execution that retry_outcome does not report.
 */
struct ff_preview_retry_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str from_step, from_key;
  bool fresh, keep;
  size_t reserved; /* leave it 0 */
  bool force;
  size_t reserved2; /* leave it 0 */
  bool failed_steps FF_OMIT_EMPTY, skip_replaced FF_OMIT_EMPTY, skip_abandoned FF_OMIT_EMPTY;
  size_t reserved3; /* leave it 0 */
  bool skip_expired FF_OMIT_EMPTY, keep_start FF_OMIT_EMPTY;
  size_t reserved4; /* leave it 0 */
  bool reject_completed FF_OMIT_EMPTY, reject_unwanted FF_OMIT_EMPTY;
  int64_t completed_at FF_OMIT_EMPTY;
};
struct ff_preview_retry_result {
  struct ff_memory *memory;
  uint32_t kept, repeated;
  struct ff_str from_step, from_key;
  struct ff_planned_runs runs;
  bool more;     /* more runs would run again than are listed */
  bool replaced; /* on_conflict `replace` has replaced the run, so a bulk retry should skip it */
  bool uncertain; /* a run lost its lease, so a step that had just started may repeat without being listed */
  struct ff_str alternative_step, alternative_key; /* the first failed step, if from_step is a later one */
  struct ff_run_warnings warnings FF_OMIT_EMPTY;   /* up to 100, of the run and its descendants */
  struct ff_str retry_outcome; /* retry, reject, or in a bulk retry skip, for which `runs` is empty */
  struct ff_str reason, message; /* of a skip or rejection; see doc/reference/retries-and-warnings.md */
  bool failed_steps FF_OMIT_EMPTY; /* that option probably suits the run better than from_step */
};
FF_OPERATION(preview_retry, .summary = "Reports which steps a retry would keep and repeat",
             .class = "read", .scopes = "read", .required = "execution_id", .route = "run");

/*
 * Records that the work of a failed, timed-out, cancelled or skipped run is no longer wanted. The run keeps its status.
 * Bulk retries skip it and its descendants, and any other retry of it needs `force`. A second call changes nothing.
 *
 * Outcome: marked.
 *
 * Errors: execution_not_found; execution_not_eligible (the run is unfinished or has completed); state_changed.
 */
struct ff_dismiss_run_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str reason;
  int64_t completed_at FF_OMIT_EMPTY; /* as in replay_execution; the call fails if the run has finished again since */
};
struct ff_dismiss_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(dismiss_run, .summary = "Marks an unsuccessful run as no longer wanted",
             .class = "write", .scopes = "submit", .audit = "always", .required = "execution_id",
             .outcomes = "marked", .route = "run");

/*
 * Ends the backoff of a run whose status is `retrying`, and of its steps. The attempt counts as usual.
 *
 * With `end_delay`, the call also ends a snooze, or the delay or debounce of a run that has not started. It succeeds
 * without a change if the run is ready. Pauses and limits still apply.
 *
 * Outcome: promoted.
 *
 * Errors: execution_not_found; execution_not_eligible (the run has another status); state_changed (the run's backoff
 * began after `retrying_since`).
 */
struct ff_retry_now_args {
  uint32_t size;
  struct ff_str execution_id;
  bool end_delay FF_OMIT_EMPTY;
  int64_t retrying_since FF_OMIT_EMPTY; /* the run's last_transition_at as the caller saw it; 0 = any backoff */
};
struct ff_retry_now_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(retry_now, .summary = "Ends the backoff of a run that is retrying", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "promoted", .route = "run");

#define FF_STEP_INPUT_MAX 65536 /* bytes */
struct ff_step_attempt {
  uint32_t attempt;                      /* from 0 */
  uint8_t status FF_ENUM(history_state); /* completed, failed or timed_out */
  bool superseded;                       /* this was the step's outcome until a retry of the run cleared the step */
  int64_t started_at, finished_at;
  struct ff_str error_type, error_message; /* the message is truncated to 4 KiB */
  struct ff_bytes result;                  /* absent if a step's result exceeds 64 KiB */
  struct ff_str result_encoding;
  uint64_t result_size;
};
struct ff_step_attempts {
  const struct ff_step_attempt *items;
  size_t count;
};
/*
 * Returns the earlier outcomes of a step, oldest first: the failed attempts that were retried, and the outcomes that
 * a retry of the run cleared. At most the latest 100 are returned. A step records its first 100 failed attempts, and a
 * run records about 32 MiB in total. `input` is the JSON that the worker sent with the step, if any.
 *
 * Without `name`, returns the run's own results that reruns cleared, in full. `attempt` is then an attempt of the run.
 *
 * Errors: execution_not_found, invalid_input.
 */
struct ff_list_step_attempts_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name, key;
};
struct ff_list_step_attempts_result {
  struct ff_memory *memory;
  struct ff_bytes input;
  struct ff_step_attempts attempts;
};
FF_OPERATION(list_step_attempts, .summary = "Lists the earlier attempts of a step", .class = "read",
             .scopes = "read", .required = "execution_id", .route = "run");

struct ff_approval {
  struct ff_id execution_id;
  struct ff_str task, run_key;
  struct ff_str name, key, question;
  int64_t asked_at, due_at, answered_at;
  struct ff_str answer; /* approved, rejected or timed_out; absent if it is pending or encrypted */
  struct ff_str by, comment;
};
struct ff_approvals {
  const struct ff_approval *items;
  size_t count;
};
/*
 * Lists the questions that steps have asked, and the approvals at waitpoints, such as those of flow steps. `state` is
 * `pending` (the default; oldest first) or `answered` (newest first, for as long as their runs are stored). `limit` is
 * 0 for 100, and at most 1,000.
 *
 * With `execution_id`, `state` must be `answered`, and only the answers at that run's waitpoints are listed. Up to
 * 5,000 of its signals are examined, in no particular order. list_steps returns the answers to the run's steps.
 *
 * Errors: invalid_input.
 */
struct ff_list_approvals_args {
  uint32_t size;
  struct ff_str state;
  uint32_t limit;
  struct ff_str execution_id;
  struct ff_str cursor; /* the next_cursor of the previous page of pending approvals */
};
struct ff_list_approvals_result {
  struct ff_memory *memory;
  struct ff_approvals approvals;
  bool more;
  struct ff_wait_access_list access FF_OMIT_EMPTY; /* one for each approval */
  struct ff_str next_cursor; /* present if more approvals are pending */
};
FF_OPERATION(list_approvals, .summary = "Lists pending or answered approvals", .class = "read",
             .scopes = "read", .route = "all");

#ifdef __cplusplus
}
#endif
#endif
