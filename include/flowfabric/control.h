/*
 * Controlling a single run: finding it, answering its approvals, pausing it, and changing its input or start time.
 */
#ifndef FLOWFABRIC_CONTROL_H
#define FLOWFABRIC_CONTROL_H

#include "flowfabric/lifecycle.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Returns the ID of the run that a person has named. `run` is tried as an ID, then as a key, and then as the start of
 * an ID. A whole ID is returned even if its run doesn't exist.
 *
 * Errors: execution_not_found; invalid_input (several runs match, and the message lists the first of them).
 */
struct ff_resolve_run_args {
  uint32_t size;
  struct ff_str run;
  struct ff_str namespace_;     /* as in find_executions */
  struct ff_str execution_kind; /* absent = any task */
  bool exact FF_OMIT_EMPTY;     /* don't accept the start of an ID */
};
struct ff_resolve_run_result {
  struct ff_memory *memory;
  struct ff_id execution_id FF_ALWAYS;
};
FF_OPERATION(resolve_run, .summary = "Finds a run by its ID, its key or the start of its ID",
             .class = "read", .scopes = "read", .required = "run", .route = "all");

/*
 * Approves or rejects one pending approval: the question of a step, or the waitpoint at which the run is suspended.
 *
 * Without a name, the run must have exactly one pending approval. If several have the name, the oldest is answered. To
 * answer exactly the question that a person saw, also pass its `key` and `asked_at` from list_approvals.
 *
 * Outcomes:
 * - resumed: the approval is answered.
 * - accepted: the answer is stored. Either the waitpoint needs more approvers, or `is_early` is set.
 * - duplicate: the idempotency key was used before, or `sender` has already given this answer at the waitpoint.
 *
 * Errors: execution_not_found; invalid_input (several approvals are pending, and the message lists them);
 * waitpoint_closed (the question is no longer pending); target_not_signalable (no such approval is pending);
 * forbidden (the caller is not an approver, or has already approved under another name).
 */
struct ff_answer_approval_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name, key;
  int64_t asked_at FF_OMIT_EMPTY; /* with this time, an absent `key` selects a question without a key */
  struct ff_str waitpoint_id;     /* instead of name, key and asked_at */
  bool reject FF_OMIT_EMPTY;
  struct ff_str sender, comment, idempotency_key; /* as in send_signal */
  bool allow_early FF_OMIT_EMPTY; /* store an answer that has only a name until the run asks that question */
  bool steps_only FF_OMIT_EMPTY;  /* fail at a waitpoint; a server sets it for callers without the scope operate */
};
struct ff_answer_approval_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_str name;
  bool is_early FF_OMIT_EMPTY; /* the run has not asked the question yet */
  /* Only at a waitpoint: the answer's signal, or the earlier signal of a duplicate, and its effect. */
  struct ff_id signal_id;
  uint8_t effect FF_ENUM(signal_effect);
};
FF_OPERATION(answer_approval, .summary = "Approves or rejects a pending approval of a run",
             .class = "write", .scopes = "submit", .audit = "always", .required = "execution_id",
             .outcomes = "resumed accepted duplicate", .route = "run");

/*
 * Keeps workers from claiming an unfinished run until unpause_run or release_hold. A worker that holds the run is asked
 * to release it after its running steps. Signals are stored, and timers, deadlines and started children continue. The
 * pause ends when the run finishes.
 *
 * Outcomes: held; already_held (the first reason stays).
 *
 * Errors: execution_not_found; execution_not_eligible (the run has finished).
 */
struct ff_pause_run_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str reason; /* up to 1,024 bytes */
};
struct ff_pause_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(pause_run, .summary = "Pauses an unfinished run", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "held already_held", .route = "run");

/*
 * Ends a run's pause or an operator's hold. A paused task or queue still applies to the run.
 *
 * Outcomes: released; noop (the run isn't paused, for example because it has finished).
 *
 * Errors: execution_not_found; execution_not_eligible (the run's flow is cancelled); state_changed (the run has been
 * paused again since `paused_at`).
 */
struct ff_unpause_run_args {
  uint32_t size;
  struct ff_str execution_id;
  int64_t paused_at FF_OMIT_EMPTY; /* as the caller saw it in describe_run; 0 = any pause */
};
struct ff_unpause_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(unpause_run, .summary = "Lets a paused run continue", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "released noop", .route = "run");

/*
 * Replaces a run's input, its start time or both. The run keeps its ID, key, signals and pause.
 *
 * Both can change until the run is first claimed. The input can also change after the run has finished unsuccessfully,
 * and a retry then uses it together with the saved steps. The input of an attached child can't change, and neither can
 * that of a run whose failure handler is unfinished or has an incomplete undo. A failure handler can't be edited.
 *
 * Outcome: updated.
 *
 * Errors: execution_not_found; execution_not_eligible; invalid_input (nothing to change, a start time that isn't before
 * the run's expiry and deadline, a plain input for an encrypted run, or an input that check_input rejects);
 * payload_too_large; state_changed (the input or the start time is neither the previous one nor already the new one).
 */
struct ff_edit_run_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_bytes input_payload;              /* absent = keep the input */
  struct ff_str payload_encoding, definition; /* of the new input, as in submit */
  int64_t delay_until;                        /* the new start time; a past time means now */
  bool has_delay_ms;
  uint64_t delay_ms; /* an alternative to delay_until */
  struct ff_str previous_input; /* the input that the caller saw; absent = don't check */
  /* The delay_until that the caller saw, or else the run's created_at; 0 = don't check. */
  int64_t previous_start_at FF_OMIT_EMPTY;
};
struct ff_edit_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(edit_run, .summary = "Changes the input or start time of a run", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "updated", .route = "run");

/*
 * Checks an input against the parameters in the `input_schema` of a task's current definition: their names, types,
 * choices and dates. Nested values are not checked. An encrypted input passes, and so does any input of a task that is
 * unknown or has no schema.
 *
 * Outcome: ok.
 *
 * Errors: invalid_input (the message names the parameter).
 */
struct ff_check_input_args {
  uint32_t size;
  struct ff_str execution_kind;
  struct ff_bytes input_payload;
};
struct ff_check_input_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(check_input, .summary = "Checks an input against the parameters of a task",
             .class = "read", .scopes = "read submit", .required = "execution_kind",
             .outcomes = "ok", .route = "all");

#ifdef __cplusplus
}
#endif

#endif
