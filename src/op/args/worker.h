/*
 * The structs of the worker protocol, and the internal operations that take them
 * (doc/internals/worker-protocol.md). doc/reference/worker-protocol.md specifies the fields.
 *
 * tool/opgen describes every struct in this file, so that the engine can copy it and convert its times. Fields
 * therefore have the types and annotations of the public headers, and an int64_t is a time unless it has FF_DURATION.
 */
#ifndef OP_ARGS_WORKER_H
#define OP_ARGS_WORKER_H

#include "flowfabric/task.h"
#include "record/record.h"

/* X(name, public operation, class, how). The engine runs the public operation by converting it to the internal one,
 * which has the same name in logs and the same route between shards. */
#define OP_WORKER_CALLS(X)                                 \
  X(worker_commands, apply_commands, COMPOSITE, ENGINE)    \
  X(worker_register, register_tasks, COMPOSITE, ENGINE)    \
  X(worker_events, watch_runs, WAIT, READER)               \
  X(worker_steps, read_history, READ, READER)              \
  X(worker_run_history, read_run_history, READ, READER)    \
  X(worker_open_histories, read_open_histories, READ, READER)

/* ---- steps ---- */

/* A step as a worker sees it. `name` is absent if there is no step. */
struct history_step {
  struct ff_str name, key;
  uint8_t kind FF_ENUM(step_kind);
  uint8_t state FF_ENUM(history_state);
  bool unconfirmed; /* a failed child needs confirm_failures */
  /* A completed wait for several messages has one of these flags, and `signal` names the message that it took. */
  bool chose_signal, chose_request;
  uint32_t attempts; /* finished attempts; for an open step, all of them failed */
  uint64_t seq;      /* the position among the run's finished steps, from 1; 0 = open */
  struct ff_bytes value;
  struct ff_str value_encoding;
  struct ff_failure error; /* of the last failed attempt */
  struct ff_id child_execution_id;
  struct ff_str inputs_digest; /* of a child's group */
  struct ff_str signal, question;
  struct ff_str inbox;        /* the names that an open wait for several messages accepts (op/step/inbox.h) */
  struct ff_str throttled_by; /* the limit that a throttled step waits for */
  int64_t began_at, ended_at;
  int64_t due_at; /* when an open step's sleep ends, its wait times out or its retry is due; 0 = never */
};
struct history_steps {
  const struct history_step *items;
  size_t count;
};

/* Finished steps in the order of seq, followed by the open steps if `complete` is set. */
struct step_history {
  struct ff_str id; /* changes whenever a finished step is changed or deleted; absent if the run has no steps */
  uint64_t last;    /* the highest seq so far */
  struct history_steps steps;
  bool complete; /* no later steps are left to read */
};

/* ---- commands ---- */

struct save_step_command {
  struct ff_bytes value;
  struct ff_str value_types;
  struct ff_bytes input; /* JSON to record as the step's input */
  uint64_t took_ms;
  uint64_t emitted;      /* how many items the step's function has emitted */
  struct ff_strs values; /* those items, for a late result */
  bool late;             /* accept the result even if the lease is lost */
  bool is_clock;         /* the value is the store's time */
};

struct fail_step_command {
  struct ff_failure error;
  struct ff_bytes value; /* the attempt's output, which is saved if the step fails permanently */
  struct ff_bytes input;
  uint64_t took_ms;
  uint32_t attempt;
  bool final, has_retries, has_retry_after_ms;
  uint32_t retries;
  uint64_t retry_after_ms;
  struct ff_str backoff;
};

struct acquire_command {
  struct ff_strs limits;
  uint32_t attempt;
};

struct start_step_command {
  struct ff_strs undoes; /* op/step/undo_target.h */
  uint64_t after;
};

struct wait_duration {
  bool is_set;
  int64_t ms FF_DURATION; /* a wait of 0 or less ends immediately */
};

/* A sleep, or a wait for one signal, for a published event or for one of several messages. */
struct wait_command {
  struct wait_duration duration;
  int64_t until; /* 0 = absent */
  struct ff_str signal, question;
  struct ff_strs approvers;
  struct ff_str event, subject; /* an absent subject means the subject of the run */
  struct ff_strs signals, requests;
};

struct start_child_command {
  struct ff_str task, queue;
  struct ff_bytes input;
  struct ff_str input_types, inputs_digest;
  struct ff_str compare_input; /* `ask`, `same` or `different` */
  struct ff_pairs tags;
  struct ff_str policy;
  struct ff_strs limits, extra_limits;
  struct ff_str share, definition, trace;
  int32_t priority;
  uint32_t group_size; /* of a group whose children start a few at a time */
  bool detached, reopens;
};

struct read_children_command {
  uint64_t position;
};

struct take_signals_command {
  struct ff_str signal;
};

struct take_request_command {
  struct ff_str request;
  struct wait_duration duration;
};

struct reply_command {
  struct ff_str wait; /* the name of the wait that took the request */
  struct ff_bytes value;
  struct ff_str value_types;
  bool has_error;
  struct ff_failure error;
};

struct charge_command {
  struct ff_str unit;
  uint64_t amount;
};

struct log_command {
  struct ff_str text, id;
};

struct emit_command {
  struct ff_strs values;
  uint64_t position;
  uint32_t attempt;
};

struct progress_command {
  bool has_percent;
  uint32_t percent;
  struct ff_str message;
  uint64_t blocked_ms;
};

struct expose_command {
  struct ff_str name;
  struct ff_bytes value;
  struct ff_str value_types;
  uint64_t position;
};

struct suspend_command {
  uint64_t after, known_steps;
  uint32_t children; /* 0 = 1 */
  bool cancel_seen;
};

struct finish_command {
  struct ff_bytes value;
  struct ff_str value_types;
  struct ff_str cancelled; /* if present, the run is cancelled with this reason */
  struct ff_failure error;
  bool has_error; /* the attempt has failed, even if `error` is empty */
  bool final, has_retry_after_ms;
  uint64_t retry_after_ms, emitted;
  struct ff_step_names unused;
  struct ff_step_name unusable;
  struct ff_step_names
      compensations; /* the steps that ran while the task function was handling the error */
  struct ff_open_operations open; /* the withdrawn steps to reopen */
};

struct continue_as_new_command {
  struct ff_bytes input;
  struct ff_str input_types, definition;
  uint64_t emitted;
};

struct release_command {
  uint64_t delay_ms;
  bool crashed; /* the process that executed the run has died */
};

struct snooze_command {
  uint64_t delay_ms;
  struct ff_step_names unused;
  struct ff_open_operations open; /* the withdrawn steps to reopen */
};

struct reject_command {
  struct ff_str message, missing_key;
};

struct settle_command {
  bool final;
};

struct confirm_failures_command {
  struct ff_step_names steps;
};

struct deliver_cancel_command {
  uint64_t after;
  struct ff_open_operations open; /* oldest first */
  struct ff_str cancellation;     /* `all` or `once`; absent = that of the task */
  bool spread;
};

struct command {
  uint8_t type FF_ENUM(command_type); /* first, because it selects the member of the union */
  bool cleanup;                       /* marks the command's step as cleanup */
  bool has_started_after;
  uint32_t protocol; /* the version of the worker protocol; 0 = a public operation */
  struct ff_handle handle;
  struct ff_str name, key; /* the step that the command is about */
  struct ff_str encoding;  /* of the command's value; absent = JSON, "" = none */
  uint64_t started_after;  /* the highest seq that the task function had received */
  struct ff_running_steps running;   /* recorded before the command is applied */
  struct ff_received_steps received; /* if the store lacks one of these outcomes, the run is requeued */
  /* Each member has the name of its type. `withdraw` has no fields of its own. */
  union {
    struct save_step_command save_step;
    struct fail_step_command fail_step;
    struct acquire_command acquire;
    struct start_step_command start_step;
    struct wait_command wait;
    struct start_child_command start_child;
    struct read_children_command read_children;
    struct take_signals_command take_signals;
    struct take_request_command take_request;
    struct reply_command reply;
    struct charge_command charge;
    struct log_command log;
    struct emit_command emit;
    struct progress_command progress;
    struct expose_command expose;
    struct suspend_command suspend;
    struct finish_command finish;
    struct continue_as_new_command continue_as_new;
    struct release_command release;
    struct snooze_command snooze;
    struct reject_command reject;
    struct settle_command settle;
    struct confirm_failures_command confirm_failures;
    struct deliver_cancel_command deliver_cancel;
  };
};
struct command_list {
  const struct command *items;
  size_t count;
};

/* A child with the task and the input that its parent started it with. */
struct started_child {
  struct ff_str key, task;
  struct ff_bytes input;
  struct ff_str input_encoding;
  bool is_input_unknown;
};
struct started_children {
  const struct started_child *items;
  size_t count;
};

struct command_result {
  struct history_step step;      /* the current state of the command's step */
  struct history_steps steps;    /* deliver_cancel: the steps that it has changed or found */
  struct ff_bytes stored_input;  /* start_child: the earlier input that the worker must compare */
  struct started_children children; /* read_children: a page */
  struct ff_run_warnings warnings; /* that the command has added to its run; at most one */
  struct ff_str cancel_requested;
  int64_t retry_at;      /* finish: when the run's next attempt is due; 0 = it has none */
  uint64_t used, budget; /* charge: the total after this charge, and its limit */
  bool has_budget;
  bool saved;     /* save_step has stored this command's value, which `step` omits */
  bool acquired;  /* acquire: the step has its slots */
  bool started;   /* start_step: the worker may call the step's function */
  bool stay;      /* start_child: the worker may keep the lease while it waits for the group */
  bool confirmed; /* confirm_failures: the worker may deliver the failures */
  bool awaited;   /* settle: a failure handler waits for the running steps, so don't abort them */
  bool more;      /* read_children: another page follows */
  bool paused;    /* the worker should release the run instead of starting its next step or child */
  uint8_t public_state; /* of the run after the command */
  uint8_t action FF_ENUM(reject_action);
};

/* The result or the error of one command. */
struct command_slot {
  struct ff_error error; /* rc is FF_OK if the command succeeded */
  bool lease_lost;       /* the error means that the worker no longer holds the run */
  struct command_result result;
};
struct command_slots {
  const struct command_slot *items;
  size_t count;
};

/* ---- claimed runs ---- */

/* A step that was undone, and therefore has its own idempotency prefix. */
struct redone_step {
  struct ff_str name, key, idempotency_prefix;
  bool has_all_keys;
};
struct redone_steps {
  const struct redone_step *items;
  size_t count;
};

struct claimed_run {
  struct ff_task task;              /* the lease, the task's name, the input and the tags */
  struct ff_str key;                /* that the run was submitted with */
  struct ff_id parent_execution_id; /* of an attached child */
  struct ff_str idempotency_prefix, trace, cancel_requested;
  struct ff_strs limits;
  int64_t created_at, scheduled_for;
  uint32_t batch;   /* runs of one claim with the same nonzero value form a batch */
  uint32_t retried; /* how often replay_execution has restarted the run */
  uint32_t retries, retries_left;
  uint64_t emitted;        /* events that the run has emitted outside steps */
  uint64_t alone_ms;       /* as in ff_kept_steps */
  uint64_t timeout_ms;     /* the time left until the timeout or the deadline; 0 = it has neither */
  uint64_t exposed_after;  /* an expose command with a lower started_after is a replay */
  uint64_t replays_before; /* an earlier invocation has seen the outcomes below this seq; 0 = not resumed */
  bool lenient;            /* see op/step/lenient.h */
  /* Set if the input may have been written for another definition than the worker's. */
  bool from_event; /* the input is the value of a published event */
  struct ff_str definition, current_definition; /* at submission, and now */
  struct ff_pairs task_options; /* names and JSON values: see op/task/worker_options.h */
  struct redone_steps redone;
  struct step_history history; /* has all steps if they are small, and otherwise none */
};
struct claimed_runs {
  const struct claimed_run *items;
  size_t count;
};

/* Applies the commands in order and then claims up to `max` runs, in one commit. */
struct worker_commands_args {
  uint32_t size;
  struct command_list commands;
  uint32_t max; /* 0 = claim nothing; otherwise the remaining fields are as in claim_tasks */
  struct ff_strs lane_ids, kinds, capabilities;
  struct ff_str worker_id, worker_instance_id;
  uint64_t lease_ttl_ms, max_wait_ms;
  struct ff_str request_id;
  bool apart, no_batches, own_processes;
};
struct worker_commands_result {
  struct ff_memory *memory;
  struct command_slots results; /* one for each command */
  struct claimed_runs runs;
};

/* ---- registration ---- */

struct task_definition; /* a record (record/records_task.def), which op.c describes */

/* A task as a worker registers it. */
struct declared_task {
  /* The options that are stored as they are given. definition_parse fills in the rest from the fields below. */
  struct task_definition record;
  uint32_t retries;
  struct ff_str backoff;
  struct ff_strs limits;
  struct ff_str share, budget, input_schema;
  struct ff_task_schedules schedules;
  struct ff_str cancellation; /* `all` (the default) or `once` */
  struct ff_pairs limit_by;
  struct ff_strs on, cancel_on, inherit_tags;
  uint32_t strict; /* from workers of 0.6.0 (op/step/lenient.h) */
  bool no_history;
};
struct declared_tasks {
  const struct declared_task *items;
  size_t count;
};

/* The fields are those of register_tasks. */
struct worker_register_args {
  uint32_t size;
  struct ff_str worker_instance_id, worker_id;
  uint64_t liveness_ttl_ms;
  struct ff_str host, sdk;
  uint32_t pid, slots;
  struct ff_str machine, process_start, app;
  struct ff_strs lanes, features;
  struct declared_tasks tasks;
  struct ff_limit_definitions limits;
  bool keep_schedules, keep_limits;
  uint32_t protocol;
};
struct worker_register_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t next_expiry_ms;
  struct ff_strs warnings, features;
  struct ff_neighbors neighbors;
  uint32_t protocol;
};

/* ---- events of claimed runs ---- */

struct watched_run {
  struct ff_handle handle;
  uint64_t after;                /* report waits and children that finished with a higher seq */
  bool cancel_seen;              /* don't report a cancellation request */
  struct ff_step_names retrying; /* report these steps when they are ready */
  bool throttled;                /* report any throttled step that has become ready */
  struct ff_step_names ready;    /* except these, which the worker knows to be ready */
};
struct watched_runs {
  const struct watched_run *items;
  size_t count;
};

struct watch_event {
  uint32_t run; /* the index of the watched run */
  uint8_t type FF_ENUM(run_event_type);
  bool paused; /* step: the run is paused */
  struct history_step step;
  struct ff_str reason; /* why the run was cancelled or its lease was lost */
};
struct watch_events {
  const struct watch_event *items;
  size_t count;
};

struct worker_events_args {
  uint32_t size;
  struct watched_runs runs;
  uint64_t max_wait_ms;
  uint64_t idle_runs; /* this many of the first runs only wait, so a test clock may advance */
};
struct worker_events_result {
  struct ff_memory *memory;
  struct watch_events events;
};

/* ---- reading histories. The arguments are those of the public operations. ---- */

struct worker_steps_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str execution_id;
  uint64_t after;
  bool failed_run;
};
struct worker_steps_result {
  struct ff_memory *memory;
  struct step_history history;
};

/* A run as a claim would return it, for replaying it without a lease. */
struct run_history {
  struct claimed_run run; /* without the fields that describe a claim */
  uint8_t status FF_ENUM(run_status);
  bool more;                /* steps or the input are left to read */
  bool names_queue;         /* the run stays in its queue if its task moves to another one */
  struct ff_str error_type; /* of the last failed attempt */
};
struct run_histories {
  const struct run_history *items;
  size_t count;
};

struct worker_run_history_args {
  uint32_t size;
  struct ff_str execution_id;
  uint64_t after;
};
struct worker_run_history_result {
  struct ff_memory *memory;
  struct run_history page;
};

struct worker_open_histories_args {
  uint32_t size;
  struct ff_strs execution_ids;
};
struct worker_open_histories_result {
  struct ff_memory *memory;
  struct run_histories runs;
};

#endif
