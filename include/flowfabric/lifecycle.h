/*
 * Creating, claiming, holding and ending an execution.
 *
 * Ids are text: an execution id is `{fp:N}:<uuid>`, the others are uuids. Times are ms since the
 * Unix epoch, 0 = absent; durations are ms.
 */
#ifndef FLOWFABRIC_LIFECYCLE_H
#define FLOWFABRIC_LIFECYCLE_H

#include "flowfabric/engine.h"
#include "flowfabric/lifecycle_compat.h"
#include "flowfabric/step.h"
#include "flowfabric/submit.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---------------------------------------------------------------- creating */

/*
 * Creates an execution (L-50 … L-60). Repeating it with the same id or a live idempotency key
 * answers duplicate and changes nothing. The lane is registered on first sight. outcome: created,
 * duplicate (execution_id is the first one's). Errors: invalid_input, payload_too_large,
 * invalid_policy_json, invalid_capabilities, lane_not_accepting.
 */
struct ff_create_execution_args {
  uint32_t size;
  struct ff_str execution_id;     /* required */
  struct ff_str namespace_;       /* at most 256 bytes */
  struct ff_str lane_id;          /* 1..64 bytes of 0x20..0x7e; absent = "default" */
  struct ff_str execution_kind;   /* at most 256 bytes */
  struct ff_bytes input_payload;  /* at most max_payload_bytes, kept byte for byte */
  struct ff_str payload_encoding; /* free text, returned as given */
  int32_t priority;               /* clamped to 0..9000, larger runs first */
  struct ff_str creator_identity; /* at most 256 bytes */
  struct ff_str idempotency_key;  /* at most 256 bytes; empty = none */
  struct ff_pairs tags;           /* keys <= 256 bytes, values <= 4,096, together <= 16 KiB */
  struct ff_str policy FF_POLICY; /* JSON: doc/reference/policies.md; empty or {} = none */
  int64_t delay_until;            /* not before this time */
  int64_t deadline_at;            /* ends expired when still alive then */
};
struct ff_create_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  uint8_t public_state; /* of a created one: waiting or delayed */
};
FF_OPERATION(create_execution, .summary = "Creates a run with an ID that the caller chooses",
             .class = "composite", .scopes = "submit", .required = "execution_id",
             .outcomes = "created duplicate", .route = "run", .audit = "submission");

/* The members a policy can have, those of inner objects by their path: `retry_policy.max_retries`. Operations ignore
 * others (HT-7); a program whose users write policies can tell them of a slip. Static data, any thread. */
FF_API const char *const *ff_policy_members(size_t *count);

/* One slot of a many-form's answer: error.rc FF_OK means the item succeeded and the other members
 * count. */
struct ff_create_slot {
  struct ff_error error;
  uint8_t outcome;
  struct ff_id execution_id;
  uint8_t public_state;
};
struct ff_create_slots {
  const struct ff_create_slot *items;
  size_t count;
};
struct ff_create_list {
  const struct ff_create_execution_args *items;
  size_t count;
};
/* Creates up to 1,000 executions in one transaction; each succeeds or is refused by itself, answers
 * in the same order. An item with an absent execution_id gets one minted for its lane.
 * Errors of the whole call: invalid_input (more than 1,000 items, or more than 8 MiB besides one larger input). */
struct ff_create_executions_args {
  uint32_t size;
  struct ff_create_list items;
};
struct ff_create_executions_result {
  struct ff_memory *memory;
  struct ff_create_slots slots;
};
FF_OPERATION(create_executions, .summary = "Creates up to 1,000 runs in one transaction",
             .class = "composite", .runs_in = "engine", .scopes = "submit", .route = "items",
             .audit = "submission");

/* ---------------------------------------------------------------- claiming */

/* A signal that helped to resume. */
struct ff_resume_signal {
  struct ff_id signal_id FF_ALWAYS;
  struct ff_str signal_name FF_ALWAYS;
  struct ff_str signal_category, source_type, source_identity, correlation_id;
  int64_t accepted_at;
  struct ff_bytes payload; /* absent when none was delivered */
};
struct ff_resume_signals {
  const struct ff_resume_signal *items;
  size_t count;
};

/* The task that a claim hands to a worker. */
struct ff_task {
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str lane_id FF_ALWAYS;
  struct ff_id lease_id FF_ALWAYS;
  uint64_t lease_epoch;
  uint32_t attempt_index; /* 0 = first */
  struct ff_id attempt_id FF_ALWAYS;
  uint8_t attempt_type;
  int64_t lease_expires_at;
  struct ff_handle handle FF_ALWAYS;
  struct ff_str namespace_, execution_kind;
  struct ff_bytes input_payload;
  struct ff_str payload_encoding;
  struct ff_pairs tags;
  struct ff_resume_signals resume_signals; /* what ff_observe_signals answers first to this handle */
  struct ff_id flow_id; /* empty = in none */
};
struct ff_tasks {
  const struct ff_task *items;
  size_t count;
};

/*
 * Claims the first eligible execution of a lane that the worker's capabilities cover:
 * highest priority, then oldest. outcome: claimed, none (nothing eligible within max_wait_ms; also
 * for a paused or disabled lane). Errors: invalid_input, invalid_capabilities.
 */
struct ff_claim_args {
  uint32_t size;
  struct ff_str lane_id;            /* required */
  struct ff_strs capabilities;      /* at most 256 tokens */
  struct ff_str worker_id;          /* 1..256 bytes, no white space */
  struct ff_str worker_instance_id; /* likewise */
  uint64_t lease_ttl_ms;            /* 1..2^32-1 */
  uint64_t max_wait_ms;             /* 0 = answer at once; at most 30,000 */
  struct ff_str request_id; /* optional, <= 128 bytes: a repeat while the lease lives returns the
                               same claim (OP-8) */
};
struct ff_claim_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_handle handle FF_ALWAYS;
};
FF_OPERATION(claim, .summary = "Claims the next ready run in a queue", .class = "composite",
             .runs_in = "engine", .scopes = "work", .credentials = "work",
             .required = "lane_id worker_id worker_instance_id lease_ttl_ms", .outcomes = "claimed",
             .empty_outcomes = "none", .route = "claim");

/* claim over several lanes in the given order, answering the task with its payload and tags (U-30).
 * Same outcomes and errors. */
struct ff_claim_task_args {
  uint32_t size;
  struct ff_strs lane_ids, capabilities; /* 1..64 lanes */
  struct ff_str worker_id, worker_instance_id;
  uint64_t lease_ttl_ms, max_wait_ms;
  struct ff_str request_id;
  bool apart; /* the worker has nothing else to do, or each of its tasks has a process of its own: tasks that dead
                 workers had need not wait for one another (doc/reference/policies.md) */
  struct ff_strs kinds; /* up to 1,000: takes what was submitted for these without a lane, too (offer_by_kind) */
};
struct ff_claim_task_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_task task FF_ALWAYS;
  struct ff_kept_steps kept;
};
FF_OPERATION(claim_task, .summary = "Claims a run from several queues, with its input and tags",
             .class = "composite", .runs_in = "engine", .scopes = "work", .credentials = "work",
             .required = "lane_ids worker_id worker_instance_id lease_ttl_ms",
             .outcomes = "claimed", .empty_outcomes = "none", .route = "claim");

/* claim_task for up to `max` tasks at once: fewer when fewer are eligible, never an error for none. A task that has to
 * run alone comes alone; 16 MiB of payloads end a claim. max_wait_ms: for the first. outcome: claimed, none. */
struct ff_claim_tasks_args {
  uint32_t size;
  struct ff_strs lane_ids, capabilities;
  struct ff_str worker_id, worker_instance_id;
  uint64_t lease_ttl_ms, max_wait_ms;
  struct ff_str request_id;
  uint32_t max; /* 1..1,000 */
  bool apart;   /* as of claim_task */
  struct ff_strs kinds;
};
struct ff_claim_tasks_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_tasks tasks;
  struct ff_kept_lists kept FF_OMIT_EMPTY; /* of those tasks that have any */
};
FF_OPERATION(claim_tasks, .summary = "Claims several runs in one call", .class = "composite",
             .runs_in = "engine", .scopes = "work", .credentials = "work",
             .required = "max lane_ids worker_id worker_instance_id lease_ttl_ms",
             .outcomes = "none claimed", .route = "claim");

/* ---------------------------------------------------------------- holding
 * Errors of every call with a handle: handle_from_other_backend, corruption (`handle_codec:
 * …`), execution_not_found, execution_not_active (context terminal_outcome, lease_epoch,
 * lifecycle_phase, attempt_id), lease_revoked, lease_expired, stale_lease. */

/* Extends the lease by the ttl in the handle (L-100, L-101). outcome renewed. check_only: extends and
 * writes nothing, outcome ok; the errors tell a worker that it has lost its lease, or was cancelled. */
struct ff_renew_args {
  uint32_t size;
  struct ff_handle handle;
  bool check_only;
};
struct ff_renew_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t expires_at_ms;
  uint64_t lease_epoch;
  struct ff_str cancel_asked; /* why the execution is to end; absent = it is not (cancel_execution) */
};
FF_OPERATION(renew, .summary = "Extends a lease, identified by its handle", .class = "write",
             .scopes = "work", .required = "handle", .outcomes = "renewed ok", .route = "run");

struct ff_handles {
  const struct ff_handle *items;
  size_t count;
};
struct ff_renew_slot {
  struct ff_error error;
  uint8_t outcome;
  int64_t expires_at_ms;
  uint64_t lease_epoch;
};
struct ff_renew_slots {
  const struct ff_renew_slot *items;
  size_t count;
};
struct ff_renew_item {
  struct ff_handle handle;
};
struct ff_renew_items {
  const struct ff_renew_item *items;
  size_t count;
};
/* renew for up to 1,000 handles in one transaction, each by itself. */
struct ff_renew_many_args {
  uint32_t size;
  struct ff_renew_items items;
  bool check_only; /* as in renew */
};
struct ff_renew_many_result {
  struct ff_memory *memory;
  struct ff_renew_slots slots;
  struct ff_strs cancel_asked FF_OMIT_EMPTY; /* as in renew, one for each slot; empty if no run is asked to end */
};
FF_OPERATION(renew_many, .summary = "Extends up to 1,000 leases in one transaction",
             .class = "write", .runs_in = "engine", .scopes = "work", .route = "items");

/* Reports progress; does not renew (L-102). outcome updated. */
struct ff_progress_args {
  uint32_t size;
  struct ff_handle handle;
  bool has_percent;
  uint32_t percent;      /* 0..100 */
  struct ff_str message; /* absent leaves the stored one */
};
struct ff_progress_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(progress, .summary = "Reports the progress of a run", .class = "write",
             .scopes = "work", .required = "handle", .outcomes = "updated", .route = "run");

/* ---------------------------------------------------------------- ending */

/* Ends it with success and an optional result. Repeating it with the same handle answers
 * the same (L-41). outcome completed. */
struct ff_complete_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_bytes result_payload; /* absent = no result; at most max_payload_bytes */
  struct ff_str result_encoding;
};
struct ff_complete_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  uint8_t public_state; /* completed */
};
FF_OPERATION(complete, .summary = "Completes a run and stores its result", .class = "write",
             .scopes = "work", .required = "handle", .outcomes = "completed", .route = "run");

struct ff_complete_item {
  struct ff_handle handle;
  struct ff_bytes result_payload;
  struct ff_str result_encoding;
};
struct ff_complete_items {
  const struct ff_complete_item *items;
  size_t count;
};
struct ff_complete_slot {
  struct ff_error error;
  uint8_t outcome;
  struct ff_id execution_id;
};
struct ff_complete_slots {
  const struct ff_complete_slot *items;
  size_t count;
};
/* complete for up to 1,000 handles and 8 MiB in one transaction, each by itself. */
struct ff_complete_many_args {
  uint32_t size;
  struct ff_complete_items items;
};
struct ff_complete_many_result {
  struct ff_memory *memory;
  struct ff_complete_slots slots;
};
FF_OPERATION(complete_many, .summary = "Completes up to 1,000 runs in one transaction",
             .class = "write", .runs_in = "engine", .scopes = "work", .route = "items");

/* complete, then claim_task in the same transaction. The completion stands even when nothing is found; an
 * error of the completion is the call's error and nothing is claimed. outcome: claimed, none. Does not wait. */
struct ff_complete_and_claim_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_bytes result_payload;
  struct ff_str result_encoding;
  struct ff_strs lane_ids, capabilities;
  struct ff_str worker_id, worker_instance_id;
  uint64_t lease_ttl_ms;
  struct ff_str request_id;
  bool apart; /* as of claim_task */
  struct ff_strs kinds; /* as in claim_task */
};
struct ff_complete_and_claim_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_task task FF_ALWAYS;
  struct ff_kept_steps kept;
};
FF_OPERATION(complete_and_claim, .summary = "Completes a run and claims the next one",
             .class = "composite", .runs_in = "engine", .scopes = "work", .credentials = "work",
             .required = "handle lane_ids worker_id worker_instance_id lease_ttl_ms",
             .outcomes = "claimed", .empty_outcomes = "none", .route = "custom");

/* Ends the attempt with a failure; the stored retry policy decides. outcome:
 * retry_scheduled, terminal_failed. */
struct ff_fail_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str reason; /* for people; at most 64 KiB */
  struct ff_str
      detail; /* the failure category, for example provider_error; empty = the class word */
  uint8_t failure_class; /* enum ff_failure_class; 0 = transient */
};
struct ff_fail_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t delay_until;         /* of retry_scheduled */
  uint32_t next_attempt_index; /* of retry_scheduled */
};
FF_OPERATION(fail, .summary = "Fails an attempt; the retry policy decides what follows",
             .class = "write", .scopes = "work", .required = "handle",
             .outcomes = "retry_scheduled terminal_failed", .route = "run");

struct ff_fail_item {
  struct ff_handle handle;
  struct ff_str reason, detail;
  uint8_t failure_class;
};
struct ff_fail_items {
  const struct ff_fail_item *items;
  size_t count;
};
struct ff_fail_slot {
  struct ff_error error;
  uint8_t outcome;
  int64_t delay_until;
  uint32_t next_attempt_index;
};
struct ff_fail_slots {
  const struct ff_fail_slot *items;
  size_t count;
};
/* fail for up to 1,000 handles in one transaction, each by itself. */
struct ff_fail_many_args {
  uint32_t size;
  struct ff_fail_items items;
};
struct ff_fail_many_result {
  struct ff_memory *memory;
  struct ff_fail_slots slots;
};
FF_OPERATION(fail_many, .summary = "Fails up to 1,000 attempts in one transaction",
             .class = "write", .runs_in = "engine", .scopes = "work", .route = "items");

/* The worker gives up for good (L-125). outcome cancelled. */
struct ff_cancel_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str reason;
};
struct ff_cancel_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(cancel, .summary = "Cancels a run as the worker that holds its lease",
             .class = "write", .scopes = "work", .required = "handle", .outcomes = "cancelled",
             .route = "run");

/* The worker gives the execution back until a time; the same attempt goes on later (L-120 …
 * L-123). outcome delayed. */
struct ff_delay_args {
  uint32_t size;
  struct ff_handle handle;
  int64_t delay_until; /* may be past: promoted at the next tick */
};
struct ff_delay_result {
  struct ff_memory *memory;
  uint8_t outcome, public_state;
};
FF_OPERATION(delay, .summary = "Releases a run until a given time, keeping its attempt",
             .class = "write", .scopes = "work", .required = "handle delay_until",
             .outcomes = "delayed", .route = "run");

/* The worker waits for the flow's children; the same attempt goes on when they are done (L-122).
 * Without unfinished children it is eligible at once. outcome moved. */
struct ff_wait_children_args {
  uint32_t size;
  struct ff_handle handle;
};
struct ff_wait_children_result {
  struct ff_memory *memory;
  uint8_t outcome, public_state;
};
FF_OPERATION(wait_children, .summary = "Releases a run until its children in the flow finish",
             .class = "write", .scopes = "work", .required = "handle", .outcomes = "moved",
             .route = "run");

/* Cancels an execution in any non-terminal state. source: operator_override (default), flow_cascade,
 * system_timeout need no fence; lease_holder and custom sources need it while it is active. outcome cancelled, also
 * when it was cancelled already. Errors: execution_not_found, execution_not_active (ended otherwise), invalid_input
 * `fence_required`/`partial_fence_triple`, lease errors. With `ask` the handler hears of it and ends by itself, after
 * steps that clean up: its calls on steps tell the reason as cancel_asked, and a wait in a step is over. outcome
 * cancellation_scheduled; cancelled when no worker has begun it yet, or it is suspended.
 * A cancellation dismisses the run. Without `source`, the call also dismisses a run that has already failed or timed
 * out. The outcome is then cancelled, but the run keeps its state. */
struct ff_cancel_execution_args {
  uint32_t size;
  struct ff_str execution_id, reason, source;
  struct ff_fence fence;
  bool ask;
  /* The statuses that the caller saw or selected, separated by commas. If the run has another status and is not
   * cancelled yet, the call fails with state_changed. */
  struct ff_str expected_status;
};
struct ff_cancel_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
  uint8_t public_state;
};
FF_OPERATION(cancel_execution, .summary = "Cancels a run that has not finished", .class = "write",
             .scopes = "submit", .audit = "always", .required = "execution_id",
             .outcomes = "cancelled cancellation_scheduled", .route = "run");

/* ---------------------------------------------------------------- losing the lease, reclaim */

/* Takes the lease away; the attempt can then be reclaimed (L-131, L-132). outcome: revoked,
 * already_satisfied (reason says why: no_active_lease, already_revoked, already_expired,
 * different_worker_instance_id). Errors: execution_not_found, stale_lease. */
struct ff_revoke_lease_args {
  uint32_t size;
  struct ff_str execution_id, expected_lease_id, worker_instance_id, reason;
};
struct ff_revoke_lease_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id lease_id;
  uint64_t lease_epoch;
  struct ff_str reason;
};
FF_OPERATION(revoke_lease, .summary = "Revokes the lease that a worker holds on a run",
             .class = "write", .scopes = "admin", .credentials = "admin", .audit = "always",
             .required = "execution_id", .outcomes = "revoked already_satisfied", .route = "run");

/* Marks a due lease expired (L-130, L-64). outcome: marked_expired, already_satisfied (reason).
 * Never an error for state. */
struct ff_mark_lease_expired_if_due_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_mark_lease_expired_if_due_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str reason;
};
FF_OPERATION(mark_lease_expired_if_due,
             .summary = "Marks a lease as expired if its expiry time has passed", .class = "write",
             .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "already_satisfied", .empty_outcomes = "marked_expired", .route = "run");

/* Returns a lease lost for the configured delay to the queue. Work whose lease expired a second time waits
 * for a while more, which grows with each time, so that work that kills its workers and what they held
 * besides come back apart. outcome: reclaimed (reclaim_count), reclaim_cap_exceeded (the execution has
 * failed with the reason max_reclaims_exceeded), not_due, not_reclaimable (detail). */
struct ff_auto_reclaim_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_auto_reclaim_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t reclaim_count;
  struct ff_str detail;
};
FF_OPERATION(auto_reclaim, .summary = "Returns a run whose lease was lost to its queue",
             .class = "write", .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "not_reclaimable reclaim_cap_exceeded reclaimed not_due", .route = "run");

/* Applies a due attempt timeout or execution deadline (L-149 … L-150a). outcome: expired
 * (from_phase), retry_scheduled, not_due, already_terminal, not_found. */
struct ff_expire_execution_args {
  uint32_t size;
  struct ff_str execution_id;
  uint8_t phase FF_ENUM(expire_phase);
};
struct ff_expire_execution_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint8_t from_phase FF_ENUM(lifecycle_phase);
  int64_t delay_until;
  uint32_t next_attempt_index;
};
FF_OPERATION(expire_execution, .summary = "Enforces an attempt timeout or deadline that has passed",
             .class = "write", .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "retry_scheduled not_due expired already_terminal not_found",
             .route = "run");

/* Makes a due delayed execution eligible (L-148). outcome: promoted, not_yet_due, cleaned
 * (reason: not_found, not_runnable, not_delayed). */
struct ff_promote_delayed_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_promote_delayed_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str reason;
};
FF_OPERATION(promote_delayed, .summary = "Makes a delayed run ready once its delay has passed",
             .class = "write", .scopes = "admin", .audit = "always", .required = "execution_id",
             .outcomes = "cleaned", .empty_outcomes = "promoted not_yet_due", .route = "run");

/* ---------------------------------------------------------------- operator changes */

/* Moves eligible work in its lane (L-154). outcome changed. Errors: execution_not_found, execution_not_eligible. */
struct ff_change_priority_args {
  uint32_t size;
  struct ff_str execution_id;
  int32_t new_priority;  /* clamped to 0..9000 */
  struct ff_str lane_id; /* empty = look up */
  struct ff_str source_identity; /* the name to record in the event, up to 512 bytes; not verified */
};
struct ff_change_priority_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id execution_id FF_ALWAYS;
};
FF_OPERATION(change_priority, .summary = "Changes the priority of a run", .class = "write",
             .scopes = "submit", .required = "execution_id", .outcomes = "changed", .route = "run",
             .audit = "always");

/* A sign that the outcome of a run may be wrong, which the engine cannot decide. */
struct ff_run_warning {
  struct ff_id execution_id;
  struct ff_str code;      /* such as `retried_after_cleanup`; later releases may add more */
  struct ff_str step, key; /* absent if the warning is not about a step */
  struct ff_str message, remedy;
};
struct ff_run_warnings {
  const struct ff_run_warning *items;
  size_t count;
};

/* Runs an ended execution again with fresh retry and reclaim budgets. outcome replayed. Its steps (step.h)
 * are kept when they were good; failed ones are cleared and run again. When others were begun behind a failed one (a
 * refund, perhaps) it refuses and asks for one of the last members. Errors: execution_not_found,
 * execution_not_terminal, max_replays_exhausted, flow_already_terminal, invalid_input (from_step),
 * replay_not_allowed (an unsuccessful child that its parent has replaced; from_step and fresh override this),
 * duplicate_run (another unfinished run has its key; the context has run_id).
 * Failed children are resumed when the handler starts them again. Steps that an after_failure handler has undone run
 * again with new idempotency keys. If that handler or one of its undos is unfinished, the error is
 * replay_not_allowed. A start time that is still in the future is kept, and a deadline that is a duration restarts.
 * With reject_unwanted or skip_replaced, or in a flow file, the members that were skipped because of it restart too. */
struct ff_replay_execution_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str from_step, from_key; /* clears that step and what was begun behind it */
  bool fresh; /* clears all of them: another generation, with other effect keys */
  bool keep;  /* clears none: a failed one fails again, at once */
  struct ff_str request_id; /* up to 128 bytes; repeating the run's latest replay with it changes nothing */
  struct ff_str source_identity; /* the name to record in the event, up to 512 bytes; not verified */
  /* Marks a bulk retry, which skips unsafe plans and runs that are no longer wanted. The error's context then has
   * `reason`, as in preview_retry. */
  bool skip_replaced;
  size_t reserved; /* leave it 0 */
  /* Ignores max_replay_count, also in the children that the retry resumes. Outside a bulk retry, it also overrides a
   * dismissal and the checks of undone steps. */
  bool force;
  size_t reserved2;                   /* leave it 0 */
  bool failed_steps FF_OMIT_EMPTY;    /* clears only failed, interrupted and undone steps, also in children */
  bool skip_abandoned FF_OMIT_EMPTY;  /* has no effect */
  size_t reserved3;                  /* leave it 0 */
  bool skip_expired FF_OMIT_EMPTY, keep_start FF_OMIT_EMPTY; /* have no effect */
  size_t reserved4;                                          /* leave it 0 */
  /* A retry sets both of these fields, and a rerun sets only the second. They fail with replay_not_allowed. */
  bool reject_completed FF_OMIT_EMPTY; /* rejects a completed run, even with `force` */
  bool reject_unwanted FF_OMIT_EMPTY;  /* requires `force` after any dismissal, or a deadline date that has passed */
  /* The completed_at with which you listed the run, or 0. If the run has been retried and has finished again since,
   * the call fails with replay_not_allowed, even with `force`. */
  int64_t completed_at FF_OMIT_EMPTY;
};
struct ff_replay_execution_result {
  struct ff_memory *memory;
  uint8_t outcome, public_state;
  struct ff_run_warnings warnings FF_OMIT_EMPTY;
};
FF_OPERATION(replay_execution, .summary = "Retries a failed run or reruns a finished one",
             .class = "write", .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "replayed", .route = "run");

/* Removes ended executions whose retention is over, oldest first. lane empty = every lane;
 * namespace absent = any. outcome ok, count = how many were removed.
 * A run that has failed or timed out keeps its normal retention, unless it is dismissed. */
struct ff_trim_retention_args {
  uint32_t size;
  struct ff_str partition; /* `{fp:N}`; absent = all */
  struct ff_str lane_id;
  int64_t retention_ms FF_DURATION;             /* for executions without an override; 0 = the configured one */
  uint32_t batch_size;                          /* 0 = 20; at most 1,000 */
  struct ff_str namespace_, tag_key, tag_value; /* only what has this tag; no value: any */
};
struct ff_trim_retention_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t count;
};
FF_OPERATION(trim_retention, .summary = "Deletes finished runs whose retention period has passed",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .outcomes = "ok", .route = "custom");

#ifdef __cplusplus
}
#endif
#endif
