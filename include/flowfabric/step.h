/*
 * Steps: the parts of a run whose results are saved. The handler is invoked again after a crash, a retry or a wait,
 * and skips the completed steps. A step runs at least once, because a worker can crash before the result is saved.
 *
 * A step is identified by its name and an optional key, which are compared byte by byte. The order of steps doesn't
 * matter. ff_job_step (runtime.h) does all of this for a C handler.
 */
#ifndef FLOWFABRIC_STEP_H
#define FLOWFABRIC_STEP_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Check these limits before running a step, because save_step can reject it only after its side effect. */
#define FF_STEP_NAME_MAX 128 /* bytes of UTF-8 without NUL; at least 1 */
#define FF_STEP_KEY_MAX 256  /* bytes of UTF-8 without NUL */
#define FF_STEPS_MAX 10000   /* per execution and generation */
#define FF_APPROVERS_MAX 32 /* of one question */
#define FF_APPROVER_MAX_BYTES 320

/* A saved step. */
struct ff_step {
  struct ff_str name FF_ALWAYS, key;
  uint8_t state FF_ENUM(step_state); /* trying, done, failed (permanently), waiting, timed_out */
  struct ff_bytes result;            /* absent in lists if larger than 64 KiB; fetch it with read_step */
  struct ff_str result_encoding;
  uint64_t result_size;
  struct ff_str reason, category; /* of the last failure */
  uint32_t tries;
  uint32_t attempt_index; /* the attempt that last wrote the step */
  uint64_t saved;         /* order in which the step was saved, starting at 1; 0 = not saved yet */
  uint64_t behind;        /* number of steps that had been saved when this step started */
  int64_t began_at, ended_at;
  int64_t next_try_at;
  int64_t due_at;         /* when the sleep ends or the wait times out; 0 = never */
  struct ff_str signal;   /* the signal that the step waits for or received; absent = a sleep */
  struct ff_str question; /* the question that the signal answers */
  struct ff_str sender;   /* the sender that was passed to send_signal */
  struct ff_id child_execution_id; /* set if the step is a child run; read_step returns the child's result */
  bool unused; /* the handler completed without using the step; set by list_steps and read_step */
};
struct ff_steps {
  const struct ff_step *items;
  size_t count;
};

/* Returned with a claim: up to 64 KiB of the steps that earlier invocations saved, and instructions for the worker.
 * All fields are zero if there is nothing to report. */
struct ff_kept_steps {
  struct ff_id execution_id;
  struct ff_steps steps; /* sorted by name and key, as in list_steps */
  bool more;             /* there are more steps; fetch them with list_steps */
  uint64_t saved;        /* number of steps saved so far; see `behind` of save_step */
  uint32_t generation;   /* grows by 1 at each restart of the run, and need not start at 0 */
  struct ff_str cancel_asked; /* as in save_step */
  /* After a worker crash, the run is isolated: the worker must run nothing else until this run finishes or this many
   * milliseconds have passed. 0 = no isolation. */
  uint64_t alone_ms;
  uint32_t deaths;   /* number of worker crashes; set only with alone_ms */
  /* Nonzero if the claim omits some of the signals that resumed the run. To fetch the rest, pass this value as
   * `after` to observe_signals. */
  uint64_t next_signal;
};
struct ff_kept_lists {
  const struct ff_kept_steps *items;
  size_t count;
};

/*
 * Saves the result of a step and extends the lease, in one commit.
 *
 * Outcomes:
 * - created: the result was saved.
 * - duplicate: a result was saved earlier and is returned in `step`. This call's result is discarded.
 * - terminal_failed: the result exceeds max_result_payload_bytes or the rest of the run's 64 MiB. The step is saved as
 *  a failure, because its side effect has already happened.
 *
 * Errors: the same as renew; invalid_input; step_limit_exceeded (10,000 steps).
 */
struct ff_save_step_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name; /* 1 to 128 bytes */
  struct ff_str key;  /* up to 256 bytes */
  struct ff_bytes result;
  struct ff_str result_encoding;
  uint64_t behind;  /* the highest `saved` value that the worker had seen when this step started */
  uint64_t took_ms; /* how long the step took */
  bool unused; /* save no result, only mark an existing step as unused by this invocation; outcome duplicate */
};
struct ff_save_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t lease_expires_at;
  struct ff_step step FF_ALWAYS;
  struct ff_str cancel_asked; /* the reason, if cancellation was requested (cancel_execution) */
};
FF_OPERATION(save_step, .summary = "Saves the result of a step so that it is reused",
             .class = "write", .scopes = "work", .required = "handle name",
             .outcomes = "created duplicate terminal_failed", .route = "run");

/*
 * Records a failed attempt of a step. Retrying a step doesn't use one of the run's retries.
 *
 * Outcomes:
 * - retry_scheduled: run the step again after pause_ms. The lease was extended.
 * - delayed: the backoff is longer than 10 seconds, or the retry is rate limited. The lease was released, and the same
 *  attempt of the run resumes later.
 * - terminal_failed: no attempts remain. The failure is saved and is returned to every later invocation.
 * - duplicate: the step had already finished.
 *
 * Errors: the same as save_step; invalid_policy_json (also for an unknown field).
 */
struct ff_fail_step_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  struct ff_str reason;   /* up to 64 KiB */
  struct ff_str category; /* a failure class or any other word, as in retry_policy.retryable_categories */
  /* Same format as retry_policy in a policy; absent = the run's retry policy. If max_retries is omitted, the run's
   * max_retries applies. */
  struct ff_str retry_policy_json FF_JSON;
  uint32_t tries;   /* attempts so far, including this one, so a repeated call counts once; 0 = add one */
  bool final;       /* don't retry, regardless of the policy */
  uint64_t behind, took_ms;
  struct ff_bytes result; /* output of the failed attempt; saved for the last attempt, unless it is too large */
  struct ff_str result_encoding;
};
struct ff_fail_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint64_t pause_ms;
  int64_t lease_expires_at; /* 0 = the lease was released */
  struct ff_step step FF_ALWAYS;
  struct ff_str cancel_asked; /* the reason, if cancellation was requested (cancel_execution) */
  bool rate_limited;          /* the retry counts as a start for a limit that has a rate */
};
FF_OPERATION(fail_step, .summary = "Records a failed attempt of a step, which may be retried",
             .class = "write", .scopes = "work", .required = "handle name",
             .outcomes = "duplicate retry_scheduled terminal_failed delayed", .route = "run");

/*
 * Waits for a time, a signal or the answer to a question. An answer is also a signal. A suspended run uses no worker,
 * thread or retry. The first call fixes the wait's parameters, and later calls for the same step can't change them.
 *
 * Outcomes:
 * - created: the wait ended in this call, because the time has passed or a signal had already arrived. The lease was
 *  extended.
 * - duplicate: the wait had already ended.
 * - delayed: the run was suspended and the lease was released. When the wait ends, the same attempt resumes and finds
 *  the result in the step.
 * - accepted: the wait is still open and the lease is still held. See `stay` and `news`.
 * - cancelled: cancellation was requested and `cleanup` is not set. The wait is withdrawn until the run is retried.
 *
 * To wait for several things at once, start each wait with `stay`. Then call await_step again, with `news`, for the
 * wait that times out first. The run resumes when any of its waits ends.
 *
 * Once a question is answered or has timed out, later questions with the same signal accept only answers that are sent
 * while they are open.
 *
 * Errors: the same as save_step.
 */
struct ff_await_step_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  struct ff_str signal;   /* consumes the oldest signal with this name (send_signal); absent = a sleep */
  struct ff_str question; /* shown to a person, up to 4 KiB; requires a signal, whose payload is the answer */
  /* Maximum duration, unaffected by clock changes. If both wait_ms and `until` are 0, the wait has no timeout, which
   * is allowed only with a signal. */
  uint64_t wait_ms;
  int64_t until;    /* alternatively, a point in time, which follows clock changes */
  uint64_t behind;  /* as in save_step */
  bool cleanup;     /* wait even if cancellation was requested, instead of returning cancelled */
  bool stay;         /* start the wait without releasing the lease; outcome accepted */
  /* The `news` value of the latest response. If the value is out of date, another wait may be over, so the outcome
   * is accepted and the run is not suspended. */
  uint64_t news;
  uint32_t children; /* with `news`: also resume when this many more children have finished; 0 = ignore children */
  /* Only these may answer the question: user:EMAIL, group:NAME or token:NAME.
   * With approvers, `signal` defaults to `name`. Omit it, so that a server without this field rejects the call. */
  struct ff_strs approvers FF_OMIT_EMPTY;
};
struct ff_await_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t lease_expires_at; /* 0 = the lease was released */
  struct ff_step step FF_ALWAYS;
  struct ff_str cancel_asked; /* the reason, if cancellation was requested (cancel_execution) */
  uint64_t news;              /* increases with every signal and every saved step */
};
FF_OPERATION(await_step, .summary = "Waits in a step for a timer, a signal or an approval",
             .class = "write", .scopes = "work", .required = "handle name",
             .outcomes = "created duplicate cancelled delayed accepted", .route = "run");

/*
 * Sends a named signal to a run. Each signal is consumed by one step. The call needs only write permission, not a
 * waitpoint token. To let an external party signal a run, use a waitpoint (signal.h).
 *
 * Outcomes:
 * - resumed: a waiting step received the signal immediately, and the run resumes.
 * - accepted: the signal is buffered until a step waits for it. A run buffers up to 10,000 signals in order of arrival.
 * - duplicate: a signal was already sent with this idempotency_key.
 *
 * Errors: invalid_input; execution_not_found; target_not_signalable (the run has finished); signal_limit_exceeded;
 * waitpoint_closed (only with `answer`: a question with this signal is answered or timed out, and no step is waiting
 * for the signal).
 */
struct ff_send_signal_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name;       /* 1 to 128 bytes */
  struct ff_bytes payload;  /* up to 64 KiB */
  struct ff_str payload_encoding;
  struct ff_str sender;     /* identifies the sender; shown with the step */
  struct ff_str idempotency_key;
  bool answer; /* the signal answers a question; reject a late answer that the next question would discard */
  struct ff_str comment; /* up to 1 KiB; shown with the step */
};
struct ff_send_signal_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(send_signal, .summary = "Sends a named signal to a run, buffering it if necessary",
             .class = "write", .scopes = "submit", .required = "execution_id name",
             .outcomes = "duplicate accepted resumed", .route = "run", .audit = "always");

/*
 * Starts a child run as a step of this run and extends the lease, in one commit. The child's ID is derived from the
 * parent run and the step's name and key.
 *
 * The step is `waiting` until the child finishes, and then `done` or permanently `failed`. The reason of a failed step
 * is the child's failure reason, `cancelled`, `expired` or `skipped`.
 *
 * Unfinished children are cancelled when their parent finishes or continues as new. A child is stored as long as its
 * step. A `detached` child is independent of its parent, and its step is `done` immediately. After replay_execution has
 * cleared the step of a failed child, this call resumes that child with its saved steps.
 *
 * Outcomes: created; duplicate (the child was already started, in this invocation or an earlier one).
 *
 * Errors: the same as save_step and submit.
 */
struct ff_start_child_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  struct ff_str lane_id, execution_kind; /* the fields from lane_id to policy are as in submit */
  struct ff_bytes input_payload;
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_pairs tags;
  struct ff_str policy FF_POLICY;
  bool detached;
  uint64_t behind; /* as in save_step */
  struct ff_strs limits, extra_limits; /* these and the following fields are as in submit */
  struct ff_str share, definition, trace;
  bool inherit; /* the child has its parent's share and trace, unless it names its own */
};
struct ff_start_child_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t lease_expires_at;
  struct ff_step step FF_ALWAYS;
};
FF_OPERATION(start_child, .summary = "Starts a child run as a step of the current run",
             .class = "composite", .scopes = "work", .required = "handle name",
             .outcomes = "created duplicate", .route = "run");

/*
 * Suspends the run until the child of the named step has finished. Without a name, suspends the run until at most
 * `open` children are unfinished.
 *
 * Outcomes:
 * - satisfied: the condition already holds. The lease was extended.
 * - delayed: the lease was released. The same attempt resumes when the condition holds.
 *
 * Errors: the same as renew; invalid_input (no such child).
 */
struct ff_await_children_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  uint32_t open;
};
struct ff_await_children_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t open;            /* number of unfinished children */
  int64_t lease_expires_at; /* 0 = the lease was released */
};
FF_OPERATION(await_children, .summary = "Suspends a run until its child runs have finished",
             .class = "write", .scopes = "work", .required = "handle",
             .outcomes = "delayed satisfied", .route = "run");

/*
 * Continues as new: ends this invocation and restarts the run under the same ID, which keeps the history of an endless
 * loop short. The saved steps are deleted, the step idempotency keys change, and unfinished children are cancelled.
 * Retries and timeouts are reset, except for a deadline that was set as a point in time.
 *
 * Outcome: created. The next claim continues the same attempt with the new input.
 *
 * Errors: the same as renew; payload_too_large; children_not_ended (more than 1,000 children are unfinished).
 */
struct ff_begin_again_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_bytes input_payload;
  bool keep_input; /* reuse the current input */
};
struct ff_begin_again_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t generation;
};
FF_OPERATION(begin_again, .summary = "Restarts a run with new input and no saved steps",
             .class = "write", .scopes = "work", .required = "handle", .outcomes = "created",
             .route = "run");

/* A step that is waiting for a signal or an answer. list_waits returns the longest-waiting steps first. */
struct ff_wait {
  struct ff_id execution_id FF_ALWAYS;
  struct ff_str execution_kind, lane_id FF_ALWAYS;
  struct ff_step step FF_ALWAYS;
  int64_t asked_at;
};
struct ff_waits {
  const struct ff_wait *items;
  size_t count;
};
struct ff_list_waits_args {
  uint32_t size;
  bool questions; /* list only waits that have a question */
  uint32_t limit; /* 0 = 100; at most 1,000 */
};
struct ff_list_waits_result {
  struct ff_memory *memory;
  struct ff_waits waits;
  bool more;
};
FF_OPERATION(list_waits, .summary = "Lists steps that are waiting for a signal or an approval",
             .class = "read", .scopes = "read", .route = "all");

/*
 * Finds the runs that were submitted with an idempotency key, in any queue. Pass execution_kind to find only the runs
 * of one task. If a run of that task was submitted with this key, only that run is
 * returned. After the key has expired, the newest stored run of each task is returned.
 *
 * Errors: invalid_input.
 */
struct ff_find_executions_args {
  uint32_t size;
  struct ff_str idempotency_key;
  struct ff_str namespace_;     /* the namespace that was passed to submit; absent = none */
  struct ff_str execution_kind; /* absent = any */
};
struct ff_find_executions_result {
  struct ff_memory *memory;
  struct ff_strs execution_ids;
};
FF_OPERATION(find_executions, .summary = "Finds the runs submitted with an idempotency key",
             .class = "read", .scopes = "read", .required = "idempotency_key", .route = "all");

/* Returns one step with its result. Outcomes: ok, not_found. Errors: invalid_input, execution_not_found. */
struct ff_read_step_args {
  uint32_t size;
  struct ff_str execution_id, name, key;
};
struct ff_read_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_step step;
  uint32_t generation; /* grows by 1 at each restart of the run, and need not start at 0 */
  uint32_t step_count; /* number of steps in the run, including unfinished steps */
};
FF_OPERATION(read_step, .summary = "Returns one step of a run and its result", .class = "read",
             .scopes = "read work", .required = "name execution_id", .outcomes = "ok not_found",
             .route = "run");

/*
 * Lists the steps of a run, sorted by name and key, in pages of up to 1 MiB.
 *
 * Errors: invalid_input, execution_not_found.
 */
struct ff_list_steps_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str after_name, after_key; /* the last step of the previous page; absent = first page */
  uint32_t limit;                      /* 0 = 100; at most 1,000 */
  struct ff_str omit;                  /* `results` returns only the size of each result, except answers */
};
/* Step details that only the worker protocol stores (invocation.h). */
struct ff_step_detail {
  uint8_t state FF_ENUM(history_state);
  struct ff_str error_details FF_JSON; /* JSON */
  struct ff_str comment;               /* sent with its signal */
};
struct ff_step_details {
  const struct ff_step_detail *items;
  size_t count;
};
struct ff_wait_access {
  struct ff_str actor;                    /* the authenticated sender of the signal or answer */
  struct ff_strs approvers FF_OMIT_EMPTY; /* empty if any caller may answer */
};
struct ff_wait_access_list {
  const struct ff_wait_access *items;
  size_t count;
};
struct ff_list_steps_result {
  struct ff_memory *memory;
  struct ff_steps steps;
  bool more;
  uint32_t generation; /* grows by 1 at each restart of the run, and need not start at 0 */
  struct ff_str cancel_asked; /* as in save_step */
  /* One for each step. Empty unless a step has error details, or is throttled or ready for its first attempt. */
  struct ff_step_details details FF_OMIT_EMPTY;
  struct ff_wait_access_list access FF_OMIT_EMPTY; /* one for each step; empty unless a step has either field */
  /* One for each step: "started" or "completed" if a failure handler undoes it, or else "". Empty if none does. */
  struct ff_strs undo FF_OMIT_EMPTY;
};
FF_OPERATION(list_steps, .summary = "Lists the steps of a run", .class = "read",
             .scopes = "read work", .required = "execution_id", .route = "run");

#ifdef __cplusplus
}
#endif

#endif
