/*
 * The worker runtime: claims executions of some lanes, hands each to the handler of its kind on a
 * thread of its own, keeps the lease while the handler works, and records how it ended.
 *
 *   static int resize(struct ff_job *job, void *user) {
 *     struct ff_bytes photo = ff_job_task(job)->input_payload;
 *     …
 *     ff_job_result(job, (struct ff_bytes){"640x480", 7});
 *     return 0;
 *   }
 *
 * The same program works on a store in its own process and on a server (`ff_open("http://…")`).
 * In a new program, add handlers with ff_runtime_task (runtime_task.h).
 */
#ifndef FLOWFABRIC_RUNTIME_H
#define FLOWFABRIC_RUNTIME_H

#include "flowfabric/engine.h"
#include "flowfabric/lifecycle.h"
#include "flowfabric/signal.h"
#include "flowfabric/step.h"

#ifdef __cplusplus
extern "C" {
#endif

struct ff_runtime;
/* One attempt in the hands of a handler, until that returns. Used by one thread at a time, but for
 * ff_job_cancelled. */
struct ff_job;

/* Initialise with FF_RUNTIME_OPTIONS_INIT; a zero member means its default. */
struct ff_runtime_options {
  uint32_t size;               /* sizeof(struct ff_runtime_options) */
  uint32_t max_concurrent;     /* handlers at work at once, a thread each; 0 = 1; at most 1,024 */
  struct ff_strs lane_ids;     /* up to 64 queues (WK-3, WK-13); empty = those of the tasks (ff_runtime_task) */
  struct ff_strs capabilities; /* what this worker can do; at most 256 (WK-4) */
  struct ff_str worker_id;     /* who works, in events and lists; absent = "worker" */
  struct ff_str worker_instance_id; /* this process; absent = a new random one */
  struct ff_str namespace_;         /* where it is registered */
  uint64_t lease_ttl_ms;            /* 100..86,400,000; 0 = 30,000; renewed every third of it (WK-5) */
  void (*log)(void *user, enum ff_log_level level,
              const char *message); /* NULL = standard error; any thread */
  void *log_user;
  uint32_t claim_wait_ms; /* while handlers are at work, one idle thread waits so long for more in each claim, and
                             the end of the runtime for that; 0 = 1,000; at most 30,000 */
  uint32_t patience_ms;   /* a store that does not answer for so long ends ff_runtime_run; 0 = never */
  bool apart; /* handlers do their work in processes of their own, which cannot end this one: a task that a dead
                 worker had need not run alone the first time */
  struct ff_strs kinds;   /* also what was submitted for these without a lane, as in claim_task */
  /* Receives the warning that a handler completed without using some of its saved steps, with log_user as `user`.
   * NULL = pass the warning to `log`. Any thread. */
  void (*log_unused_steps)(void *user, const char *message);
  /* Stops the runtime once it has held no run and its claims have returned nothing for this long. Time in which the
   * store is unreachable doesn't count. 0 = never. */
  uint64_t exit_when_idle_ms;
};
#ifdef __cplusplus
#define FF_RUNTIME_OPTIONS_INIT \
  (ff_sized<struct ff_runtime_options>(sizeof(struct ff_runtime_options)))
#else
#define FF_RUNTIME_OPTIONS_INIT \
  { .size = sizeof(struct ff_runtime_options) }
#endif

/* Checks and copies the options; no I/O. The engine must outlive the runtime. Errors: invalid_input
 * (field names the option); config (FF_ENCRYPTION_KEYS is set, and C can't encrypt results). Any thread. */
FF_API FF_MUST_USE enum ff_rc ff_runtime_new(struct ff_engine *engine,
                                             const struct ff_runtime_options *options,
                                             struct ff_runtime **out, struct ff_error *error);

/* Executes a run. Returning 0 completes the run, with the result that ff_job_result has set. Any other value fails the
 * attempt as `handler_error`, and the run's policy decides about a retry. The calls below can choose another ending,
 * and the last one counts. An ending that the runtime has chosen, for example because of an invalid step, is final.
 *
 * A handler is invoked again after a crash or a lost lease, and should return soon once ff_job_cancelled is true. Its
 * thread has all signals blocked, and programs that it starts inherit this mask. */
typedef int (*ff_handler_fn)(struct ff_job *job, void *user);

/* Says who works on executions of a kind; kind NULL: on every kind without a handler of its own. A
 * second call replaces the first. Work of other kinds is given back for other workers, as the same
 * attempt and without using up a retry; `log` hears of it. Before ff_runtime_run only. */
FF_API void ff_runtime_on(struct ff_runtime *runtime, const char *kind, ff_handler_fn handler,
                          void *user);

/* Registers the worker and its tasks, and executes runs until ff_runtime_stop. Call it once for each runtime. It renews
 * the leases on the calling thread, and retries through temporary store failures. Returns FF_OK once the runtime has
 * stopped and every handler has returned. Errors: invalid_input (no queue, an invalid task, or both tasks and handlers
 * from ff_runtime_on), or the error that ended the runtime. */
FF_API FF_MUST_USE enum ff_rc ff_runtime_run(struct ff_runtime *runtime, struct ff_error *error);

/* Stops claiming runs, and gives the handlers drain_ms to return. After that time, ff_job_cancelled is true and the
 * leases are not renewed. A step that is running can still save its result. The next step or wait returns false,
 * and the run returns to its queue without using a retry. A run is handed over earlier if another worker can take it.
 * A second call can only shorten the time. Safe on any thread and in a signal handler. */
FF_API void ff_runtime_stop(struct ff_runtime *runtime, uint32_t drain_ms);

/* NULL is fine. Not while ff_runtime_run is at work. */
FF_API void ff_runtime_free(struct ff_runtime *runtime);

/* ---- for handlers ---- */

/* The task: payload, kind, tags, attempt, the signals that resumed it, and the handle for other
 * operations of this attempt (ff_append_frame, ff_report_usage, ff_create_waitpoint …). Never ends the
 * attempt through its handle: that is what the calls below and the return value are for. */
FF_API const struct ff_task *ff_job_task(const struct ff_job *job);
FF_API struct ff_engine *ff_job_engine(const struct ff_job *job);

/* The lease is lost (cancelled, expired, revoked: whatever the handler returns is not recorded), or
 * the runtime has stopped and its time is over. A loss shows within two
 * seconds; calls with the task's handle are refused at once. No I/O, any thread (WK-30, Q-10). */
FF_API bool ff_job_cancelled(const struct ff_job *job);

/* A descriptor that is readable from when ff_job_cancelled says true, for a handler that waits in poll().
 * The runtime's own: neither read nor close it. -1: the system has none left. */
FF_API int ff_job_cancel_fd(struct ff_job *job);

/* Shown by `ff get`: how far it is, in percent, and what it is doing; message may be NULL. Errors: of
 * ff_progress. */
FF_API enum ff_rc ff_job_progress(struct ff_job *job, uint32_t percent, const char *message,
                                  struct ff_error *error);

/* The result, kept for ff_get_execution_result when the handler returns 0. Copied. */
FF_API void ff_job_result(struct ff_job *job, struct ff_bytes result);

/* The same with a word for what its octets are, which ff_get_execution_result gives back. */
FF_API void ff_job_result_as(struct ff_job *job, struct ff_bytes result, const char *encoding);

/* The attempt has failed. category: a word of your own for lists and metrics, NULL = the class's;
 * format: why, for people. permanent: no retry, whatever the policy allows. The handler's return value
 * does not matter any more. */
FF_API void ff_job_fail(struct ff_job *job, enum ff_failure_class class_, const char *category,
                        const char *format, ...) FF_PRINTF(4, 5);

/* Give the lease back and run the handler again, as the same attempt, at or after a time (ms since
 * the Unix epoch). */
FF_API void ff_job_delay(struct ff_job *job, int64_t until_ms);

/* Suspends the run after the handler has returned, until its dependencies in a flow and the children that this
 * invocation passed to ff_job_start have finished. The handler is then invoked again. */
FF_API void ff_job_wait_children(struct ff_job *job);

/* End the execution as cancelled. */
FF_API void ff_job_cancel(struct ff_job *job, const char *reason);

/* Give the lease back until a signal comes: ff_suspend at once, with the handle of this job and new
 * ids where suspension_id or the waitpoint_id of a new waitpoint is absent; repeated while the store does
 * not answer. After outcome suspended
 * the handler should return, whatever it returns; the signal starts it again as the same attempt
 * (its task has what came). After already_satisfied it goes on. Result and errors: of
 * ff_suspend. */
FF_API enum ff_rc ff_job_suspend(struct ff_job *job, const struct ff_suspend_args *args,
                                 struct ff_suspend_result *result, struct ff_error *error);

/*
 * A step runs at least once, and later invocations of the handler reuse its saved result (step.h):
 *
 *   struct ff_step_run *charge = NULL;
 *   while (ff_job_step(job, "charge", NULL, &charge)) {
 *     if (pay(card, charge->effect_key, &receipt)) ff_step_save(charge, receipt);
 *     else ff_step_fail(charge, NULL, "the card was refused");
 *   }
 *   if (!charge->done) return 1;
 *
 * The runtime makes these, and keeps them until the handler has returned. More members may follow.
 */
struct ff_step_run {
  bool done;              /* in this pass or an earlier one: `result` is what it gave */
  struct ff_bytes result;
  const char *failure;    /* it has failed for good, which every later pass hears; NULL = it has not */
  const char *effect_key; /* 32 characters, the same on every try: for payment APIs and their like */
  uint32_t tries;         /* so far, without this one */
};

/* Use this call as the condition of a loop, with a variable that starts as NULL. It returns true if the step needs an
 * attempt, which you end with ff_step_save or ff_step_fail. It returns false if the step is `done`, has a permanent
 * `failure`, or can't run because the invocation is over. In the last case, the handler's return value is ignored.
 * After a permanent failure, a nonzero return value fails the run without a retry.
 *
 * `key` distinguishes steps with the same name, and NULL means "". Starting the same name and key twice in one
 * invocation fails the run permanently. Once the call has returned false, you can reuse the variable for another name
 * or key. A handler executes one step at a time. */
FF_API bool ff_job_step(struct ff_job *job, const char *name, const char *key,
                        struct ff_step_run **step);

/* Saves a copy of the result, also while the worker is stopping. A saved step is never repeated, so don't save a
 * partial result. If the step stops early because ff_job_cancelled is true, call ff_step_fail instead. */
FF_API void ff_step_save(struct ff_step_run *step, struct ff_bytes result);

/* Records a failed attempt. The run's policy decides about a retry, and the category `permanent` prevents one. A task
 * suspends for the backoff. A handler from ff_runtime_on waits in this call for a backoff of up to 10 seconds, which is
 * skipped under the test clock, and suspends for a longer one.
 *
 * Once ff_job_cancelled is true, this call records nothing and ends the step's loop. After a shutdown, the run returns
 * to its queue without using a retry, and the step runs again. */
FF_API void ff_step_fail(struct ff_step_run *step, const char *category, const char *format, ...)
    FF_PRINTF(3, 4);

/* Calls read_step and marks the step as used, for handlers that call save_step (step.h) themselves. Clear the result,
 * at the latest before the handler returns. */
FF_API FF_MUST_USE enum ff_rc ff_job_read_step(struct ff_job *job, struct ff_str name,
                                               struct ff_str key,
                                               struct ff_read_step_result *result,
                                               struct ff_error *error);

/* For handlers that call the step operations themselves: reports that one of them returned `delayed`. The lease is
 * released then, so the runtime stops renewing it and ignores how the handler ends. */
FF_API void ff_job_released(struct ff_job *job);

/* The effect_key of a step, for handlers that keep steps with save_step (step.h), not with these; generation as
 * read_step tells it. Any thread. */
#define FF_EFFECT_KEY_SIZE 33 /* with the NUL */
FF_API void ff_step_effect_key(const char *execution_id, uint32_t generation, struct ff_str name,
                               struct ff_str key, char out[FF_EFFECT_KEY_SIZE]);

/*
 * A step that waits (await_step): for a signal that ff_send_signal brings, for the answer to a question, for a time.
 * True: it is over, now or since an earlier pass; `done` says whether a signal came, `result` is what it brought.
 * False: the task has been given back, or the job is over for this handler: return, whatever you return. Nobody holds
 * anything meanwhile, for days if need be; the handler runs again when the wait is over. Handle and `behind` are filled
 * in. step may be NULL. For a question, use ff_job_approval (runtime_task.h), which interprets the answer.
 *
 *   struct ff_await_step_args shipped = FF_ARGS(await_step);
 *   struct ff_step_run *parcel = NULL;
 *   shipped.name = shipped.signal = ff_text("shipped");
 *   shipped.wait_ms = 14 * 86400000;
 *   if (!ff_job_wait(job, &shipped, &parcel)) return 0;
 *   if (!parcel->done) refund();
 */
FF_API bool ff_job_wait(struct ff_job *job, const struct ff_await_step_args *wait,
                        struct ff_step_run **step);

/* Suspends the run for `ms` milliseconds from the first call. A duration of 0 ends immediately. Returns true once the
 * sleep is over, and false if the invocation is over. In a handler from ff_runtime_on, a cancellation request also
 * ends the sleep with true, so check ff_job_cancel_asked before the next step. */
FF_API bool ff_job_sleep(struct ff_job *job, const char *name, uint64_t ms);

/*
 * ff_job_start starts a child run as a step (start_child), and doesn't wait for it. `step` may be NULL. ff_job_join
 * suspends the run until at most `open` children are unfinished. The step of a finished child then has `done` and
 * `result`, or `failure`. Both calls return false if the invocation is over, so return from the handler.
 */
FF_API bool ff_job_start(struct ff_job *job, const struct ff_start_child_args *child,
                         struct ff_step_run **step);
FF_API bool ff_job_join(struct ff_job *job, uint32_t open);

/* The reason of a cancellation request (`ff cancel --ask`), which arrives within two seconds, or NULL. A nonzero return
 * value then cancels the run. A task is also cancelled at its next step or wait. In a handler from ff_runtime_on, waits
 * end with a `failure`, and steps still run so that they can clean up. No I/O, any thread. */
FF_API const char *ff_job_cancel_asked(struct ff_job *job);

/* Begins anew under the same id, without steps and with this input; ptr NULL: with the same (begin_again). The handler
 * should return, whatever it returns. */
FF_API void ff_job_again(struct ff_job *job, struct ff_bytes input);

/* How the end of an attempt was taken, once that is known. More members may follow these. */
struct ff_job_ending {
  uint8_t outcome; /* what the operation that ended it has answered: completed, retry_scheduled,
                      terminal_failed, delayed, moved, cancelled, suspended; none: nothing is recorded */
  int64_t delay_until;   /* of retry_scheduled */
  struct ff_error error; /* of none: why; rc FF_OK when the lease was lost without a word */
};
typedef void (*ff_job_end_fn)(struct ff_job *job, const struct ff_job_ending *ending, void *user);

/* Calls `end` for this attempt after the handler has returned, on its thread and before that begins anything
 * else; ff_job_task still has the task. A second call replaces the first. */
FF_API void ff_job_on_end(struct ff_job *job, ff_job_end_fn end, void *user);

/* For programs between the outside and an execution that waits, a webhook's say: compares the token
 * that was shown with the waitpoint's own, then delivers the signal (WK-41). Errors:
 * waitpoint_not_found (no open waitpoint of that id), invalid_token (not its token; nothing was
 * delivered), those of ff_read_waitpoint_token and ff_deliver_signal. Any thread. */
FF_API FF_MUST_USE enum ff_rc ff_bridge_signal(struct ff_engine *engine,
                                               const struct ff_deliver_signal_args *args,
                                               struct ff_deliver_signal_result *result,
                                               struct ff_error *error);

#ifdef __cplusplus
}
#endif
#endif
