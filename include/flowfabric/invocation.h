/*
 * The engine side of the worker protocol (doc/reference/worker-protocol.md): claiming runs with their history,
 * reporting what their task functions did, and watching for outcomes that arrive while they execute.
 *
 * An invocation is one call of a task function, under one lease. Its steps are the records of step.h. A wait stays open
 * while the run is leased: the engine fires its timer and delivers its signal whatever the run is doing. Values are
 * stored byte for byte, by default with the encoding "json".
 */
#ifndef FLOWFABRIC_INVOCATION_H
#define FLOWFABRIC_INVOCATION_H

#include "flowfabric/lifecycle.h"

#ifdef __cplusplus
extern "C" {
#endif

#define FF_COMMANDS_MAX 1000           /* per call of apply_commands */
#define FF_WATCHED_RUNS_MAX 10000      /* per call of watch_runs */
#define FF_ERROR_DETAILS_MAX 65536     /* bytes of JSON */
#define FF_RUNNING_STEPS_MAX 10000     /* per call */
#define FF_UNDOES_MAX 32               /* steps that one step undoes */
#define FF_VALUE_TYPES_MAX 65536       /* bytes of JSON */

/* Why a step or run failed. All fields are absent if it has not failed. */
struct ff_failure {
  struct ff_str type;            /* the exception's class, up to 256 bytes; stored as the failure category */
  struct ff_str message;         /* up to 64 KiB; stored as the failure reason */
  struct ff_str details FF_JSON; /* any JSON */
};

struct ff_step_name {
  struct ff_str name, key;
};
struct ff_step_names {
  const struct ff_step_name *items;
  size_t count;
};

/* A step as a worker sees it. `name` is absent if there is no step. */
struct ff_history_step {
  struct ff_str name, key;
  uint8_t kind FF_ENUM(step_kind); /* step, sleep, signal, child */
  /* enum ff_history_state. Open: ready, retrying, throttled, waiting. Finished: completed, failed, timed_out,
   * withdrawn. */
  uint8_t state FF_ENUM(history_state);
  uint64_t seq;          /* the position among the run's finished steps, from 1; 0 = open */
  struct ff_bytes value; /* the whole result of a completed step or child, or the value of a signal */
  struct ff_str value_encoding;
  struct ff_failure error; /* of the last failed attempt */
  uint32_t attempts;       /* finished attempts; for an open step, all of them failed */
  struct ff_id child_execution_id;
  struct ff_str signal, question; /* a failed child has the signal `unconfirmed` if it needs confirm_failures */
  /* The limit that a throttled step waits for. For a child, its inputs_digest. For a completed wait for several
   * messages, "signal" or "request", and the field `signal` then has the name of the message. While that wait is open,
   * a JSON object with the lists `signals` and `requests`. */
  struct ff_str limit;
  int64_t began_at, ended_at;
  int64_t due_at; /* when an open step's sleep ends, its wait times out or its retry is due; 0 = never */
};
struct ff_history_steps {
  const struct ff_history_step *items;
  size_t count;
};

/* Finished steps in the order of seq, followed by the open steps if `complete` is set. */
struct ff_history {
  /* Changes whenever a finished step is changed or deleted, which invalidates a worker's cache. Absent if the run has
   * no steps. */
  struct ff_str id;
  uint64_t last; /* the highest seq so far; a retry of the run can leave gaps below it */
  struct ff_history_steps steps;
  bool complete; /* no later steps are left to read */
};

/* A claimed run. */
struct ff_invocation {
  struct ff_task task;
  struct ff_str key;                /* the key that the run was submitted with */
  struct ff_id parent_execution_id; /* set for an attached child */
  struct ff_str idempotency_prefix; /* see the worker protocol */
  struct ff_str trace;
  int64_t scheduled_for;
  uint32_t batch;   /* runs of one claim with the same nonzero value form a batch */
  uint64_t emitted; /* events that the run has emitted outside steps */
  struct ff_strs limits;
  uint32_t retried; /* how often replay_execution has restarted the run */
  struct ff_str cancel_requested;
  uint64_t alone_ms;         /* as in ff_kept_steps */
  struct ff_history history; /* has all steps if they are small, and otherwise none */
};
struct ff_invocations {
  const struct ff_invocation *items;
  size_t count;
};

/* One command. The worker protocol describes each type. Fields that a type doesn't use are ignored. */
struct ff_command {
  uint8_t type FF_ENUM(command_type);
  struct ff_handle handle;
  struct ff_str name, key; /* the step; `key` alone for charge */
  /* The result for save_step, fail_step and finish. The input for start_child and continue_as_new. */
  struct ff_bytes value;
  /* For commands that create a step: the highest seq that the task function had received when the step started.
   * Without it, the step counts as started after all finished steps. replay_execution uses it. A value above
   * the run's highest seq means that a failover has lost steps, and the command fails with stale_lease. */
  bool has_started_after;
  uint64_t started_after;
  uint64_t took_ms; /* for progress: how long the task function has been blocked */
  struct ff_bytes input; /* save_step and fail_step: JSON to record as the step's input, up to 64 KiB */

  /* fail_step and finish. A finish fails the attempt if `failed` is set or `error` has a field. */
  bool failed;
  struct ff_failure error;
  bool final;
  bool has_retry_after_ms;
  uint64_t retry_after_ms;
  uint32_t attempt; /* fail_step, acquire and emit: the step's attempt, from 0 */
  bool has_retries;
  uint32_t retries;
  struct ff_str backoff FF_JSON; /* JSON, as in a retry policy */

  /* wait and take_signals. For take_request, `signal` is the request's name. A wait for several messages lists its
   * signals in `values` and its requests in `limits`. */
  struct ff_str signal, question;
  bool has_duration_ms;
  int64_t duration_ms FF_DURATION; /* a wait of 0 or less ends immediately */
  int64_t until;                   /* 0 = absent */

  /* start_child. acquire also uses `limits`, and continue_as_new uses `definition`. */
  struct ff_str execution_kind, lane_id;
  int32_t priority;
  struct ff_pairs tags;
  struct ff_str policy FF_POLICY;
  struct ff_strs limits, extra_limits;
  struct ff_str share, definition, trace;
  bool detached; /* for save_step, the protocol's `clock` */

  /* charge */
  struct ff_str unit;
  uint64_t amount;

  /* The text for log, and the message for progress and reject. */
  struct ff_str text;
  /* log; for reply, the name of the wait that took the request; for reject, a missing encryption key */
  struct ff_str id;
  bool has_percent;
  uint32_t percent;

  /* emit. expose uses `position`, with `name` and `value`. */
  struct ff_strs values;
  uint64_t position;

  /* suspend */
  uint64_t after;
  uint32_t children; /* 0 = 1 */
  bool cancel_seen;  /* for start_child, the protocol's `reopens` */

  /* finish */
  struct ff_str cancelled; /* if present, the run is cancelled with this reason */
  struct ff_step_names unused; /* for confirm_failures, the protocol's `steps` */

  uint64_t delay_ms; /* release and snooze */
};
struct ff_commands {
  const struct ff_command *items;
  size_t count;
};

/* An attempt of a step whose function has been called and has not returned. An entry that is out of date is ignored. */
struct ff_running_step {
  struct ff_handle handle; /* not needed in the options of a command */
  struct ff_str name, key;
  uint32_t attempt;
  uint64_t took_ms; /* so far */
  uint64_t started_after;
};
struct ff_running_steps {
  const struct ff_running_step *items;
  size_t count;
};

/* Something that a task function is waiting for: one step, or a group of children. */
struct ff_open_operation {
  struct ff_str name, key; /* its first step */
  uint64_t ordinal;
  bool cleanup;
  struct ff_strs children; /* the keys of its children that have started and not finished */
};
struct ff_open_operations {
  const struct ff_open_operation *items;
  size_t count;
};

/* Further fields of the command at the same position. */
struct ff_command_options {
  struct ff_running_steps running; /* recorded before the command is applied */
  bool late;                       /* save_step: accept the result even if the lease is lost */
  bool crashed;                    /* release: the process that executed the run has died */
  struct ff_str value_types FF_JSON; /* JSON that is stored with the command's value */

  /* wait: the published event to wait for. An absent subject means the subject of the run. */
  struct ff_str event, subject;
  struct ff_strs approvers FF_OMIT_EMPTY; /* wait: as in await_step */

  /* deliver_cancel, which also uses `after` */
  struct ff_open_operations open; /* oldest first */
  struct ff_str cancellation;     /* `all` or `once`; absent = that of the task */
  bool spread;
};
struct ff_command_options_list {
  const struct ff_command_options *items;
  size_t count;
};

/* A wait or take_signals whose outcome a worker has received, with the digest that the worker protocol reported. */
struct ff_received_step {
  struct ff_str name, key, digest;
};
struct ff_received_steps {
  const struct ff_received_step *items;
  size_t count;
};

/* After a name in `undoes` or in ff_redone_step, this suffix stands for every key. Alone in `undoes`, it
 * declares that the handler undoes nothing. */
#define FF_ALL_KEYS "\n*"

/* More fields of the command at the same position. */
struct ff_command_extras {
  bool cleanup;                 /* marks the command's step as cleanup */
  struct ff_strs undoes;        /* start_step, which then also uses `after` */
  struct ff_str inputs_digest;  /* start_child */
  struct ff_str compare_input;  /* start_child: `ask`, `same` or `different` */
  struct ff_step_name unusable; /* finish */
  uint64_t known_steps;         /* suspend; 0 = use the command's `position` */
  uint64_t emitted;             /* save_step, finish and continue_as_new: how many items the function emitted */
  uint32_t group_size;          /* start_child: the size of a group whose children start a few at a time */
  struct ff_received_steps received; /* if the store lacks one of these outcomes, the run is requeued */
};
struct ff_command_extras_list {
  const struct ff_command_extras *items;
  size_t count;
};

/* A warning that a command has added to its run. */
struct ff_command_warning {
  uint32_t command; /* the index in `commands` */
  struct ff_run_warning warning;
};
struct ff_command_warnings {
  const struct ff_command_warning *items;
  size_t count;
};

/* A step of a claimed run that was undone, and therefore has its own idempotency prefix. */
struct ff_redone_step {
  uint32_t run; /* the index in `runs` */
  struct ff_str name, key, idempotency_prefix;
};
struct ff_redone_steps {
  const struct ff_redone_step *items;
  size_t count;
};

/* A step that deliver_cancel reports. */
struct ff_reported_step {
  uint32_t command; /* the index in `commands` */
  struct ff_history_step step;
};
struct ff_reported_steps {
  const struct ff_reported_step *items;
  size_t count;
};

/* A claimed run that has a timeout or a deadline. */
struct ff_run_timeout {
  uint32_t run;        /* the index in `runs` */
  uint64_t timeout_ms; /* the time left until the earlier of the two */
};
struct ff_run_timeouts {
  const struct ff_run_timeout *items;
  size_t count;
};

/* A claimed run that has exposed a value after one of its steps. */
struct ff_exposed_mark {
  uint32_t run;           /* the index in `runs` */
  uint64_t exposed_after; /* an expose command with a lower started_after is a replay */
};
struct ff_exposed_marks {
  const struct ff_exposed_mark *items;
  size_t count;
};

/* A claimed run whose input may have been written for another definition than the worker's. */
struct ff_input_origin {
  uint32_t run;                     /* the index in `runs` */
  bool from_event;                  /* the input is the value of a published event */
  struct ff_str definition;         /* that the run was submitted with */
  struct ff_str current_definition; /* of the run's task */
};
struct ff_input_origins {
  const struct ff_input_origin *items;
  size_t count;
};

/* Further fields of the claimed run at the same position. */
struct ff_claim_details {
  int64_t created_at;
  uint32_t retries, retries_left;
  uint64_t replays_before; /* an earlier invocation has seen the outcomes below this seq; 0 = not resumed */
};
struct ff_claim_details_list {
  const struct ff_claim_details *items;
  size_t count;
};

/* The command's run is paused. Release the run instead of starting its next step or child. */
struct ff_paused_command {
  uint32_t command; /* the index in `commands` */
};
struct ff_paused_commands {
  const struct ff_paused_command *items;
  size_t count;
};

struct ff_command_slot {
  struct ff_error error; /* rc is FF_OK if the command succeeded */
  bool lease_lost;       /* the error means that the worker no longer holds the run */
  /* The step's current state, for the commands that name a step and for charge. After a finish that has scheduled a
   * retry, only `due_at` is set. */
  struct ff_history_step step;
  bool saved;                  /* save_step stored this command's value, which `step` omits */
  /* The command's request is granted. After acquire and start_step, the worker may call the step's function. After
   * start_child with a group_size, it may keep the lease while it waits for the group. After confirm_failures, it
   * may deliver the failures. */
  bool acquired;
  uint64_t used; /* charge: the total after this charge */
  bool has_budget;
  uint64_t budget;
  uint8_t public_state;                  /* the run's state after the command */
  uint8_t action FF_ENUM(reject_action); /* reject: enum ff_reject_action */
  struct ff_str cancel_requested;
};
struct ff_command_slots {
  const struct ff_command_slot *items;
  size_t count;
};

/*
 * Applies up to 1,000 commands in order and then claims up to `max` runs, in one commit. Each command succeeds or
 * fails independently, and is safe to repeat. A call without commands is a plain claim, and only such a call can wait.
 * Commands for a run that had steps when it was claimed need a lease from this operation.
 *
 * Outcomes: claimed, none.
 *
 * Errors of the whole call, which change nothing: invalid_input (too many commands, more than 8 MiB of values besides
 * one larger value, or invalid claim arguments). If the store fails, the call returns the store's error, and you can
 * repeat the call.
 */
struct ff_apply_commands_args {
  uint32_t size;
  struct ff_commands commands;
  uint32_t max; /* 0 = claim nothing; otherwise the remaining fields are as in claim_tasks */
  struct ff_strs lane_ids, kinds, capabilities;
  struct ff_str worker_id, worker_instance_id;
  uint64_t lease_ttl_ms, max_wait_ms;
  struct ff_str request_id;
  bool apart;
  struct ff_command_options_list options; /* empty, or one for each command */
  struct ff_command_extras_list extras FF_OMIT_EMPTY; /* empty, or one for each command */
  struct ff_strs encodings FF_OMIT_EMPTY; /* empty, or one for each command's value instead of "json"; "" = none */
  bool no_batches FF_OMIT_EMPTY;          /* claim the runs of a batch task one by one */
  bool own_processes FF_OMIT_EMPTY; /* each run has its own process, so one worker crash doesn't set alone_ms */
};
struct ff_apply_commands_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_command_slots results; /* one for each command */
  struct ff_invocations runs;
  struct ff_reported_steps steps FF_OMIT_EMPTY;
  struct ff_run_timeouts timeouts FF_OMIT_EMPTY;
  struct ff_exposed_marks exposed FF_OMIT_EMPTY;
  struct ff_input_origins origins FF_OMIT_EMPTY;
  struct ff_redone_steps redone FF_OMIT_EMPTY;
  struct ff_command_warnings warnings FF_OMIT_EMPTY;
  struct ff_paused_commands paused FF_OMIT_EMPTY;
  struct ff_claim_details_list details FF_OMIT_EMPTY; /* one for each run */
};
FF_OPERATION(apply_commands, .summary = "Applies commands and claims runs in one transaction",
             .class = "composite", .runs_in = "engine", .scopes = "work", .credentials = "work",
             .outcomes = "none claimed", .route = "custom");

/*
 * Returns the finished steps of a run whose seq is above `after`, with their values, in pages of up to 1,000 steps or
 * about 8 MiB. The last page is `complete` and also lists the open steps. Name the run by `handle` or by
 * `execution_id`.
 *
 * Errors: invalid_input; execution_not_found; with a handle, the same as renew.
 */
struct ff_read_history_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str execution_id;
  uint64_t after;
  bool failed_run; /* the run is an after_failure handler; return the steps of the run that it handles */
};
struct ff_read_history_result {
  struct ff_memory *memory;
  struct ff_history history;
};
FF_OPERATION(read_history, .summary = "Returns the steps of a run in order of completion",
             .class = "read", .runs_in = "engine", .scopes = "read work", .route = "run");

/* A run as a claim would return it, for replaying it without a lease. */
struct ff_run_history {
  /* As in ff_invocation and its task. */
  struct ff_id execution_id, parent_execution_id;
  struct ff_str execution_kind, lane_id, key;
  struct ff_pairs tags;
  struct ff_bytes input_payload;
  struct ff_str payload_encoding, idempotency_prefix, trace, cancel_requested;
  uint32_t attempt_index, retried;
  int64_t scheduled_for;
  uint64_t emitted;
  struct ff_strs limits;
  struct ff_history history;

  uint8_t status FF_ENUM(run_status);
  struct ff_str error_type; /* of the last failed attempt */
  bool more;                /* steps or the input are left to read */
  bool names_queue FF_OMIT_EMPTY; /* it stays in lane_id if its task moves to another queue */
};
struct ff_run_histories {
  const struct ff_run_history *items;
  size_t count;
};

/*
 * Returns a run in any status with a page of its steps, as in read_history. Only the first page has the input. Start
 * again if the history's ID changes between pages.
 *
 * Errors: invalid_input, execution_not_found.
 */
struct ff_read_run_history_args {
  uint32_t size;
  struct ff_str execution_id;
  uint64_t after;
};
struct ff_read_run_history_result {
  struct ff_memory *memory;
  struct ff_run_history page;
};
FF_OPERATION(read_run_history, .summary = "Returns a run with its input and steps, for replaying",
             .class = "read", .runs_in = "engine", .scopes = "read", .required = "execution_id",
             .route = "run");

/*
 * Returns the histories of up to 1,000 runs, in the given order. It omits runs that don't exist, haven't started or
 * have finished. A large run has `more` set. Read that run from the start with read_run_history.
 *
 * Errors: invalid_input.
 */
struct ff_read_open_histories_args {
  uint32_t size;
  struct ff_strs execution_ids;
};
struct ff_read_open_histories_result {
  struct ff_memory *memory;
  struct ff_run_histories runs;
};
FF_OPERATION(read_open_histories, .summary = "Returns the histories of started, unfinished runs",
             .class = "read", .runs_in = "engine", .scopes = "read", .route = "custom");

struct ff_watched_run {
  struct ff_handle handle;
  uint64_t after;                /* report waits and children that finished with a higher seq */
  bool cancel_seen;              /* don't report a cancellation request */
  struct ff_step_names retrying; /* report these steps when they are ready */
};
struct ff_watched_runs {
  const struct ff_watched_run *items;
  size_t count;
};
/* More fields of the watched run at the same position. */
struct ff_watch_options {
  bool throttled;             /* report any throttled step that has become ready */
  struct ff_step_names ready; /* except these, which the worker knows to be ready */
};
struct ff_watch_options_list {
  const struct ff_watch_options *items;
  size_t count;
};
struct ff_run_event {
  uint32_t run;                         /* the index in `runs` */
  uint8_t type FF_ENUM(run_event_type); /* step, cancel, lost */
  struct ff_history_step step;
  /* cancel: as requested; lost: timeout_retrying, timeout, deadline or absent; step: paused or absent */
  struct ff_str reason;
};
struct ff_run_events {
  const struct ff_run_event *items;
  size_t count;
};

/*
 * Waits up to max_wait_ms (at most 30,000) for events of up to 10,000 leased runs, and changes nothing. The finished
 * steps of one run are reported in the order of seq. If there are many events, the call returns the first of them. A
 * handle that is invalid is reported as lost.
 *
 * Errors: invalid_input.
 */
struct ff_watch_runs_args {
  uint32_t size;
  struct ff_watched_runs runs;
  uint64_t max_wait_ms;
  uint64_t idle_runs FF_OMIT_EMPTY; /* this many of the first runs only wait, so a test clock may advance */
  struct ff_watch_options_list options FF_OMIT_EMPTY; /* empty, or one for each run */
};
struct ff_watch_runs_result {
  struct ff_memory *memory;
  struct ff_run_events events;
};
FF_OPERATION(watch_runs, .summary = "Waits for events of the runs that a worker holds",
             .class = "wait", .runs_in = "engine", .scopes = "work", .route = "custom");

#ifdef __cplusplus
}
#endif

#endif
