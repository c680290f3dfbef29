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

/* Check these before a step has its effect: save_step can only reject it afterwards. */
#define FF_STEP_NAME_MAX 128 /* bytes of UTF-8 without NUL; at least 1 */
#define FF_STEP_KEY_MAX 256  /* bytes of UTF-8 without NUL */
#define FF_STEPS_MAX 10000   /* per execution and generation */

/* A saved step. */
struct ff_step {
  struct ff_str name, key;
  uint8_t state; /* enum ff_step_state: trying, done, failed (permanently), waiting, timed_out */
  struct ff_bytes result; /* absent in lists when larger than 64 KiB: read_step has it */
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
  uint32_t generation;   /* number of times the run has been restarted */
  struct ff_str cancel_asked; /* as in save_step */
  uint64_t alone_ms; /* its worker died: nothing else may run here until it has ended, or for so long; 0 = others may */
  uint32_t deaths;   /* then how often one has */
  uint64_t next_signal; /* the task has not all signals that resumed it: `after` of observe_signals for the others */
};
struct ff_kept_lists {
  const struct ff_kept_steps *items;
  size_t count;
};

/*
 * Saves the result of a step and extends the lease, in one commit. outcome: created; duplicate (a result was saved
 * earlier and is returned in `step`, so this call's result is discarded); terminal_failed (the result exceeds
 * max_result_payload_bytes or the rest of the run's 64 MiB, and is saved as a failure because the step's side
 * effect has already happened).
 * Errors: those of renew; invalid_input; step_limit_exceeded (10,000 steps).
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
  struct ff_step step;
  struct ff_str cancel_asked; /* the reason, if cancellation was requested (cancel_execution) */
};
FF_OPERATION(save_step);

/*
 * Counts a failed try. outcome: retry_scheduled (try again after pause_ms; the lease was extended), delayed (the pause
 * is longer than 10 s or the retry is rate limited: the lease is released, and the same attempt resumes later),
 * terminal_failed (no more tries: the failure is saved, and every later invocation gets it), duplicate (the step is
 * done). It does not use a retry of the execution.
 * Errors as of save_step; invalid_policy_json (also for an unknown member).
 */
struct ff_fail_step_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  struct ff_str reason;   /* up to 64 KiB */
  struct ff_str category; /* a failure class or any other word, as in retry_policy.retryable_categories */
  struct ff_str retry_policy_json; /* JSON, as retry_policy in a policy; absent = that of the execution's policy, whose
                                      max_retries also stands in for a missing one */
  uint32_t tries;   /* attempts so far, including this one, so a repeated call counts once; 0 = add one */
  bool final;       /* don't retry, regardless of the policy */
  uint64_t behind, took_ms;
  struct ff_bytes result; /* what it has given all the same; kept with the last try, unless it is too large */
  struct ff_str result_encoding;
};
struct ff_fail_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint64_t pause_ms;
  int64_t lease_expires_at; /* 0 = the lease was released */
  struct ff_step step;
  struct ff_str cancel_asked; /* the reason, if cancellation was requested (cancel_execution) */
  bool rate_limited;          /* the retry counts as a start for a limit that has a rate */
};
FF_OPERATION(fail_step);

/*
 * A step that waits: for a time, for a signal, or for the answer to a question, which is a signal too. outcome: created
 * (it is over now: the time has passed, or a signal was there already; the lease was extended), duplicate (it was over
 * before), delayed (the task has been given back; the same attempt goes on when the wait is over, and finds what came
 * in the step). A wait that has begun stays as it was begun, whatever later calls ask for. Waiting costs no worker, no
 * thread and no retry. Several waits at once: each is begun with `stay`, then the one that ends first is called with
 * `news`. Once a question is answered or timed out, later questions with the same signal accept only answers that are
 * sent while they are open. Errors as of save_step.
 */
struct ff_await_step_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  struct ff_str signal;   /* takes the oldest that send_signal has brought under this name; absent = a sleep */
  struct ff_str question; /* for people, up to 4 KiB; needs a signal, whose payload is the answer */
  uint64_t wait_ms; /* at most so long, whatever the clock does; 0 and no `until` = for ever, for signals only */
  int64_t until;    /* or until a date, which follows the clock */
  uint64_t behind;  /* as in save_step */
  bool cleanup;     /* waits also when the execution was asked to end: outcome cancelled without it */
  bool stay;         /* only begins the wait: outcome accepted */
  uint64_t news;     /* of the latest answer: goes on at any signal too. outcome accepted: there is more by now */
  uint32_t children; /* and when so many more children have ended; 0 = whatever they do */
};
struct ff_await_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t lease_expires_at; /* 0 = the lease was released */
  struct ff_step step;
  struct ff_str cancel_asked; /* the reason, if cancellation was requested (cancel_execution) */
  uint64_t news;              /* grows with every signal and every step that is kept */
};
FF_OPERATION(await_step);

/*
 * Sends a signal to an execution, by name: the step that waits for it has it at once and the execution goes on (outcome
 * resumed); otherwise it is kept for the step that will ask (accepted), up to 10,000 of them in the order in which they
 * came. Each signal serves one step. duplicate: one was sent under this idempotency_key before. No token: the right to
 * write is enough; outsiders are given a waitpoint of signal.h.
 * Errors: invalid_input; execution_not_found; target_not_signalable (it has ended); signal_limit_exceeded;
 * waitpoint_closed (only with `answer`: a question with this signal is answered or timed out, and no step is waiting
 * for the signal).
 */
struct ff_send_signal_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str name;       /* 1 to 128 bytes */
  struct ff_bytes payload;  /* up to 64 KiB */
  struct ff_str payload_encoding;
  struct ff_str sender;     /* who; shown with the step */
  struct ff_str idempotency_key;
  bool answer; /* it answers a question: fail instead of storing what the next question would discard */
};
struct ff_send_signal_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(send_signal);

/*
 * Starts another execution as a step of this one, in the commit that extends the lease. outcome: created; duplicate (it
 * was started before, in this pass or an earlier one). Its id follows from this execution, name and key. The step is
 * `waiting` until the child has ended, then `done`, or `failed` for good with the child's reason, or with `cancelled`,
 * `expired` or `skipped`. Children are cancelled when their parent has ended or begun again, and kept as long as its
 * step is; a detached one has nothing to do with its parent but the step that started it, which is `done` at once.
 * After replay_execution has cleared the step of a failed child, this call resumes that child with its saved steps.
 * Errors: those of save_step and of submit.
 */
struct ff_start_child_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  struct ff_str lane_id, execution_kind; /* these and the next as of submit */
  struct ff_bytes input_payload;
  struct ff_str payload_encoding;
  int32_t priority;
  struct ff_pairs tags;
  struct ff_str policy;
  bool detached;
  uint64_t behind; /* as in save_step */
};
struct ff_start_child_result {
  struct ff_memory *memory;
  uint8_t outcome;
  int64_t lease_expires_at;
  struct ff_step step;
};
FF_OPERATION(start_child);

/* Gives the task back until the child of that step has ended or, without a name, until at most `open` children have
 * not. outcome: satisfied (so it is; the lease was extended), delayed (given back; the same attempt goes on then).
 * Errors: those of renew; invalid_input (no such child). */
struct ff_await_children_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_str name, key;
  uint32_t open;
};
struct ff_await_children_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t open;            /* children that have not ended */
  int64_t lease_expires_at; /* 0 = the lease was released */
};
FF_OPERATION(await_children);

/*
 * Ends this pass and begins anew under the same id: without steps, with other effect keys, and with full retries and
 * time limits; only a deadline that was given as a date stays. Children that go on are cancelled. Loops
 * without an end need no growing history. outcome created; the next claim of the same attempt has the new input.
 * Errors: those of renew; payload_too_large; children_not_ended (more than 1,000 go on).
 */
struct ff_begin_again_args {
  uint32_t size;
  struct ff_handle handle;
  struct ff_bytes input_payload;
  bool keep_input; /* the same once more */
};
struct ff_begin_again_result {
  struct ff_memory *memory;
  uint8_t outcome;
  uint32_t generation;
};
FF_OPERATION(begin_again);

/* Steps that wait for a signal or an answer, those that have waited longest first. */
struct ff_wait {
  struct ff_id execution_id;
  struct ff_str execution_kind, lane_id;
  struct ff_step step;
  int64_t asked_at;
};
struct ff_waits {
  const struct ff_wait *items;
  size_t count;
};
struct ff_list_waits_args {
  uint32_t size;
  bool questions; /* only those that ask people something */
  uint32_t limit; /* 0 = 100; at most 1,000 */
};
struct ff_list_waits_result {
  struct ff_memory *memory;
  struct ff_waits waits;
  bool more;
};
FF_OPERATION(list_waits);

/* The executions that were submitted under an idempotency key, whatever their lane; of a kind only the one that its key
 * names, if there is one (submit, key_by_kind). Errors: invalid_input. */
struct ff_find_executions_args {
  uint32_t size;
  struct ff_str idempotency_key;
  struct ff_str namespace_;     /* as it was submitted with; absent = none */
  struct ff_str execution_kind; /* absent = any */
};
struct ff_find_executions_result {
  struct ff_memory *memory;
  struct ff_strs execution_ids;
};
FF_OPERATION(find_executions);

/* One step with its result. outcome: ok, not_found. Errors: invalid_input, execution_not_found. */
struct ff_read_step_args {
  uint32_t size;
  struct ff_str execution_id, name, key;
};
struct ff_read_step_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_step step;
  uint32_t generation; /* number of times the run has been restarted */
  uint32_t step_count; /* how many steps it has, finished or not */
};
FF_OPERATION(read_step);

/* The steps of an execution by name and key, up to 1 MiB a page. Errors: invalid_input, execution_not_found. */
struct ff_list_steps_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str after_name, after_key; /* of the last one seen; absent = from the first */
  uint32_t limit;                      /* 0 = 100; at most 1,000 */
};
struct ff_list_steps_result {
  struct ff_memory *memory;
  struct ff_steps steps;
  bool more;
  uint32_t generation; /* number of times the run has been restarted */
  struct ff_str cancel_asked; /* as in save_step */
};
FF_OPERATION(list_steps);

#ifdef __cplusplus
}
#endif

#endif
