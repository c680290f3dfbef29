/*
 * Reading executions, their attempts, events and tags; waiting for one to end.
 * Names such as L-160 are rules: doc/internals/rules.md.
 *
 * Reads never write and never mark anything. A missing execution is outcome none unless the
 * operation says otherwise.
 */
#ifndef FLOWFABRIC_READ_H
#define FLOWFABRIC_READ_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* A summary of one execution, as listings and describe give it (RC-31, RC-32). */
struct ff_execution {
  struct ff_id execution_id FF_ALWAYS;
  uint64_t version; /* counts the operations on it; wait_execution takes it */
  struct ff_str namespace_, lane_id FF_ALWAYS, execution_kind, creator_identity;
  int32_t priority;
  uint8_t lifecycle_phase, ownership_state, eligibility_state, blocking_reason, terminal_outcome,
      attempt_state, public_state;
  struct ff_str blocking_detail;
  struct ff_str required_capabilities; /* sorted CSV */
  struct ff_id flow_id;
  struct ff_id current_attempt_id; /* "" = none */
  uint32_t current_attempt_index;  /* 0 before the first claim */
  uint32_t total_attempt_count, retry_count, replay_count, lease_reclaim_count;
  uint64_t current_lease_epoch;
  bool leased; /* the next four count only then (L-161) */
  struct ff_id lease_id;
  struct ff_str worker_id, worker_instance_id;
  int64_t lease_expires_at, lease_last_renewed_at;
  int64_t created_at, started_at, completed_at, last_transition_at, last_mutation_at, delay_until,
      execution_deadline_at;
  struct ff_str failure_reason, failure_category, cancellation_reason, cancelled_by;
  bool has_progress;
  uint32_t progress_percent;
  struct ff_str progress_message;
  int64_t progress_updated_at;
  struct ff_pairs tags; /* sorted */
  struct ff_id current_suspension_id, current_waitpoint_id; /* "" unless suspended */
};
struct ff_executions {
  const struct ff_execution *items;
  size_t count;
};

/* A question that a run is waiting to have answered. */
struct ff_pending_approval {
  struct ff_str name, key; /* of the step */
  struct ff_str question;
  int64_t asked_at, due_at; /* due_at: when it times out; 0 = never */
};
struct ff_pending_approvals {
  const struct ff_pending_approval *items;
  size_t count;
};
/* What the SDKs and the command line show of a run besides its ff_execution. */
struct ff_run_details {
  uint8_t status FF_ENUM(run_status);
  uint8_t dismissed FF_ENUM(dismissal); /* why its work is no longer wanted, or none */
  uint32_t finished_child_count; /* of child_count; a detached child counts once it has started */
  struct ff_str key; /* its idempotency key */
  struct ff_id parent;
  struct ff_str queue; /* its task's queue if it was submitted without one, else its lane_id */
  struct ff_str definition, trace; /* as in submit */
  struct ff_str error_type, error_message; /* of the last failed attempt */
  struct ff_str error_details FF_JSON; /* JSON */
  struct ff_pending_approvals approvals FF_OMIT_EMPTY; /* the oldest 100 */
  /* If the run failed or is retrying because of a step or child: that step, and the original error's type and first
   * line. */
  struct ff_str step_name, step_key, cause_type, cause_message;
  uint32_t step_attempts, step_max_attempts;
  uint32_t max_attempts;      /* the number of the last allowed attempt, from 1; 0 until an attempt has failed */
  uint32_t child_count;       /* children that it has started */
  struct ff_str throttled_by; /* the limit that holds it back */
  struct ff_strs limits;
  struct ff_str share;
  int64_t retained_until; /* the earliest time at which a finished run is deleted */
};
struct ff_run_details_list {
  const struct ff_run_details *items;
  size_t count;
};

/* An execution as it stands, with its attempt, lease and tags (L-160, L-161). outcome: ok, none. */
struct ff_describe_execution_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_describe_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_execution execution FF_ALWAYS;
};
FF_OPERATION(describe_execution, .summary = "Returns the full details of a run", .class = "read",
             .scopes = "read", .credentials = "work", .required = "execution_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "run");

/* The public state alone (L-162). outcome: ok, none. */
struct ff_read_execution_state_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_read_execution_state_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint8_t public_state;
};
FF_OPERATION(read_execution_state, .summary = "Returns the state of a run", .class = "read",
             .scopes = "read", .required = "execution_id", .outcomes = "none ok", .route = "run");

/* The whole state vector; the three times are decimal text (L-162, RC-31). outcome: ok, none. */
struct ff_read_execution_info_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_read_execution_info_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id;
  struct ff_str namespace_, lane_id, execution_kind;
  int32_t priority;
  uint8_t lifecycle_phase, ownership_state, eligibility_state, blocking_reason, terminal_outcome,
      attempt_state, public_state;
  struct ff_str created_at, started_at, completed_at;
  uint32_t current_attempt_index;
  struct ff_id flow_id;
  struct ff_str blocking_detail;
};
FF_OPERATION(read_execution_info, .summary = "Returns the state, timestamps and attempt of a run",
             .class = "read", .scopes = "read", .required = "execution_id", .outcomes = "none ok",
             .route = "run");

/* The input, kind and tags that the worker of an execution is given (L-164). Missing: invalid_input
 * `read_execution_context: execution not found: <id>`. */
struct ff_read_execution_context_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_read_execution_context_result {
  struct ff_memory *memory;
  struct ff_bytes input_payload;
  struct ff_str payload_encoding, execution_kind;
  struct ff_pairs tags;
};
FF_OPERATION(read_execution_context, .summary = "Returns the input, task name and tags of a run",
             .class = "read", .scopes = "read", .required = "execution_id", .route = "run");

/* The index of the latest attempt (L-165). Missing: invalid_input naming the operation. */
struct ff_read_current_attempt_index_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_read_current_attempt_index_result {
  struct ff_memory *memory;
  uint32_t index;
};
FF_OPERATION(read_current_attempt_index,
             .summary = "Returns the zero-based index of the current attempt", .class = "read",
             .scopes = "read", .required = "execution_id", .route = "run");

/* How many attempts there were (L-165). Missing: invalid_input naming the operation. */
struct ff_read_total_attempt_count_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_read_total_attempt_count_result {
  struct ff_memory *memory;
  uint32_t count;
};
FF_OPERATION(read_total_attempt_count, .summary = "Returns the number of attempts of a run",
             .class = "read", .scopes = "read", .required = "execution_id", .route = "run");

/* One attempt (RC-2). previous_attempt_index counts only with has_previous. */
struct ff_attempt {
  uint32_t attempt_index;
  struct ff_id attempt_id FF_ALWAYS;
  uint8_t attempt_type;
  uint8_t attempt_state FF_ENUM(attempt_lifecycle);
  int64_t created_at, started_at, ended_at, suspended_at, resumed_at;
  struct ff_str suspension_id;
  struct ff_id lease_id;
  uint64_t lease_epoch;
  struct ff_str worker_id, worker_instance_id;
  struct ff_str retry_reason, reclaim_reason, replay_reason, replay_requested_by;
  bool has_previous;
  uint32_t previous_attempt_index;
  struct ff_str failure_reason, failure_category;
};
struct ff_attempts {
  const struct ff_attempt *items;
  size_t count;
};
/* Every attempt in index order (RC-2). outcome: ok, none. */
struct ff_list_attempts_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_list_attempts_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_attempts attempts;
  uint32_t current_attempt_index, total_attempt_count; /* as the two reads above */
};
FF_OPERATION(list_attempts, .summary = "Lists the attempts of a run", .class = "read",
             .scopes = "read", .credentials = "work", .required = "execution_id",
             .outcomes = "none ok", .route = "run");

/* The result (L-166). outcome: ok (payload, possibly empty), none. Errors: result_discarded. */
struct ff_get_execution_result_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_get_execution_result_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_bytes payload;
  struct ff_str encoding;
};
FF_OPERATION(get_execution_result, .summary = "Returns the result of a run", .class = "read",
             .scopes = "read", .required = "execution_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "run");

/* The named scalar fields as text; a name without a value is left out (L-167). Errors:
 * invalid_input `partition mismatch`. */
struct ff_read_exec_core_fields_args {
  uint32_t size;
  struct ff_str partition, execution_id;
  struct ff_strs names;
};
struct ff_read_exec_core_fields_result {
  struct ff_memory *memory;
  struct ff_pairs fields;
};
FF_OPERATION(read_exec_core_fields, .summary = "Returns the named fields of a run as strings",
             .class = "read", .scopes = "read", .credentials = "work",
             .required = "partition execution_id", .route = "run");

/* The namespace alone (L-168). outcome: ok, none. */
struct ff_get_execution_namespace_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_get_execution_namespace_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str namespace_;
};
FF_OPERATION(get_execution_namespace, .summary = "Returns the namespace of a run", .class = "read",
             .scopes = "read", .required = "execution_id", .outcomes = "ok",
             .empty_outcomes = "none", .route = "run");

/* The executions of one partition in id order (L-175). limit 0 gives an empty page, above 1,000
 * acts as 1,000; next_cursor "" = last page. */
struct ff_list_executions_args {
  uint32_t size;
  struct ff_str partition; /* `{fp:N}` */
  struct ff_str cursor;    /* the last id of the page before; absent = from the start */
  uint32_t limit;
};
struct ff_list_executions_result {
  struct ff_memory *memory;
  struct ff_executions executions;
  struct ff_str next_cursor;
};
FF_OPERATION(list_executions, .summary = "Lists the runs in a partition, ordered by ID",
             .class = "read", .scopes = "read", .credentials = "work", .required = "partition",
             .route = "partition");

/* Executions by filter, in creation order or against it; all pages of a walk go the same way.
 * Absent members do not filter. Examines at most 10,000 executions a call, so a page may be short or
 * empty although next_cursor is set. Those that failed, were cancelled, expired or were skipped, and the
 * members of a flow, are found without a look at the others; those that are suspended or rate_limited
 * after one such call. limit 0 = 50, above 1,000 acts as 1,000.
 * Errors: invalid_input (foreign cursor). */
struct ff_query_executions_args {
  uint32_t size;
  struct ff_str namespace_, lane_id, execution_kind;
  struct ff_str public_state; /* a word; comma-separated for several */
  struct ff_str tag_key, tag_value;
  struct ff_str flow_id;
  int64_t created_from, created_to; /* [from, to) */
  int64_t ended_from, ended_to;
  struct ff_str cursor;
  uint32_t limit;
  bool newest_first;
  /* A word of enum ff_run_status; comma-separated for several. Add `dismissed` or `not_dismissed` to select only such
   * runs. */
  struct ff_str status;
  struct ff_str parent; /* the id of a run, or "none" for runs without a parent */
  /* The runs that find_executions returns for this key, and all that were submitted with it and with on_conflict,
   * unique_until, debounce or a signal. */
  struct ff_str idempotency_key;
  struct ff_pairs tags; /* up to 16, all of which must match */
  struct ff_str queue;  /* like lane_id, but compared with ff_run_details.queue */
  bool with_details;
  struct ff_str error_type;   /* ff_run_details.cause_type if the run has one, else its error_type */
  struct ff_str throttled_by; /* the name of a limit */
  /* The runs whose ID starts with this text. It needs at least 4 digits of the UUID after the partition,
   * or 8 without one. */
  struct ff_str id_prefix;
  /* The runs with this key or ID prefix, followed by those that contain these words, as in the operation search. The
   * last word can be incomplete. The pages cover every match. */
  struct ff_str search;
  struct ff_strs search_hits; /* the IDs of runs to examine instead of those that contain the words */
  /* A worker_instance_id: the runs that this worker is running, and those whose lease it has lost. */
  struct ff_str worker;
};
struct ff_query_executions_result {
  struct ff_memory *memory;
  struct ff_executions executions;
  struct ff_str next_cursor;
  struct ff_run_details_list details FF_OMIT_EMPTY; /* with_details: one for each execution, in the same order */
  /* What `search` has covered: `keys` (only keys and IDs), `tags` (also tasks, queues, tags and errors) or `payloads`
   * (also inputs and results). */
  struct ff_str searched;
  uint64_t search_behind_ms FF_OMIT_EMPTY; /* changes of this last period may not be found yet */
};
FF_OPERATION(query_executions, .summary = "Lists runs by queue, task, state, tag, flow and time",
             .class = "read", .scopes = "read", .credentials = "work", .route = "all");

/* Executions in which all these words stand, the newest first: in kinds, lanes, keys, tags, namespaces and errors, and
 * with FF_SEARCH=payloads in inputs and results, too, unless they have the tag `ff.secret`. Large and small letters are
 * the same; characters other than letters and digits only part words, and a text of nothing else is refused. A single
 * word may also be an id, its beginning from the 8th digit on, or its last 16 digits. With an empty text it lists. The
 * words are kept in an index that follows the store: changes of the last behind_ms may not be found yet; 0:
 * everything is. payloads: inputs and results are looked through. public_state: a word; comma-separated for several.
 * limit 0 = 50, above 1,000 acts as 1,000; a page may be short although next_cursor is set. Errors: invalid_input,
 * unavailable (FF_SEARCH=off). */
struct ff_search_args {
  uint32_t size;
  struct ff_str words; /* at most 1,024 bytes */
  struct ff_str public_state, execution_kind, lane_id;
  struct ff_str cursor;
  uint32_t limit;
  struct ff_str match; /* `words` (the default), or `prefix` to let the last word be the start of a word */
};
struct ff_search_result {
  struct ff_memory *memory;
  struct ff_executions executions;
  struct ff_str next_cursor;
  uint64_t behind_ms;
  bool payloads;
};
FF_OPERATION(search, .summary = "Searches runs for words", .class = "read", .runs_in = "engine",
             .scopes = "read", .credentials = "work", .route = "all");

/* Waits until the execution is terminal, or (until_change) its version differs from after_version.
 * Answers at once when it already is. timeout_ms at most 3,600,000. outcome: ok, none (does not
 * exist), timed_out (execution as it is). */
struct ff_wait_execution_args {
  uint32_t size;
  struct ff_str execution_id;
  uint64_t timeout_ms;
  bool until_change;
  uint64_t after_version;
  bool with_result; /* also return the result of a completed run, if the result is small */
};
struct ff_wait_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_execution execution FF_ALWAYS;
  struct ff_bytes result_payload; /* if it is absent, call get_execution_result */
  struct ff_str result_encoding;
};
FF_OPERATION(wait_execution, .summary = "Waits until a run finishes or changes", .class = "wait",
             .runs_in = "engine", .scopes = "read", .credentials = "work",
             .required = "execution_id", .outcomes = "ok timed_out", .empty_outcomes = "none",
             .route = "run");

/* One event of an execution: what one operation did to it (RC-4, RC-20). */
struct ff_event {
  uint64_t event_id;
  int64_t at;
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str namespace_;
  uint8_t lease_event;                          /* enum ff_lease_event, none = no lease part */
  uint8_t completion FF_ENUM(terminal_outcome); /* none = no completion part */
  uint8_t operator_event;                       /* enum ff_operator_event */
  uint8_t revoked_by;
  struct ff_id lease_id;
  uint64_t lease_epoch;
  struct ff_id attempt_id;
  uint32_t attempt_index;
  struct ff_str worker_id, worker_instance_id, reason;
  int64_t expires_at;
  struct ff_str tag_key, tag_value;               /* tag attached */
  struct ff_str details;                          /* JSON */
  uint8_t signal_delivery;                        /* enum ff_signal_delivery, none = no signal part */
  uint8_t observed_effect FF_ENUM(signal_effect); /* what exactly the signal did */
  struct ff_id signal_id, waitpoint_id;
  struct ff_str source_identity; /* of the signal, retry or priority change; absent when empty */
};
struct ff_events {
  const struct ff_event *items;
  size_t count;
};
/* The events of an execution in order, strictly after event id `after`. limit 0 = 100, at
 * most 1,000. outcome: ok, none. */
struct ff_list_events_args {
  uint32_t size;
  struct ff_str execution_id;
  uint64_t after;
  uint32_t limit;
};
struct ff_list_events_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_events events;
  bool more;
};
FF_OPERATION(list_events, .summary = "Lists the events of a run", .class = "read", .scopes = "read",
             .credentials = "work", .required = "execution_id", .outcomes = "none ok",
             .route = "all");

/* ---------------------------------------------------------------- tags
 * Keys match ^[a-z][a-z0-9_]*\.[a-z0-9_][a-z0-9_.]*$ , also for get: invalid_input `invalid tag
 * key: …`. */

/* outcome ok. Errors: execution_not_found, invalid_input. */
struct ff_set_execution_tag_args {
  uint32_t size;
  struct ff_str execution_id, key, value;
};
struct ff_set_execution_tag_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_execution_tag, .summary = "Sets a tag on a run", .class = "write",
             .scopes = "submit", .required = "execution_id key", .outcomes = "ok", .route = "run",
             .audit = "always");

/* All or nothing (L-173). count = how many tags were given. Errors: invalid_input (empty),
 * execution_not_found, invalid_tag_key. */
struct ff_set_execution_tags_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_pairs tags;
};
struct ff_set_execution_tags_result {
  struct ff_memory *memory;
  uint32_t count;
};
FF_OPERATION(set_execution_tags, .summary = "Sets several tags on a run atomically",
             .class = "write", .scopes = "submit", .required = "execution_id tags", .route = "run",
             .audit = "always");

/* outcome: ok, none (no such tag or execution). */
struct ff_get_execution_tag_args {
  uint32_t size;
  struct ff_str execution_id, key;
};
struct ff_get_execution_tag_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str value;
};
FF_OPERATION(get_execution_tag, .summary = "Returns one tag of a run", .class = "read",
             .scopes = "read", .required = "execution_id key", .outcomes = "ok",
             .empty_outcomes = "none", .route = "run");

/* outcome: ok, none. */
struct ff_get_execution_tags_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_get_execution_tags_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_pairs tags;
};
FF_OPERATION(get_execution_tags, .summary = "Returns all tags of a run", .class = "read",
             .scopes = "read", .required = "execution_id", .outcomes = "none ok", .route = "run");

#ifdef __cplusplus
}
#endif
#endif
