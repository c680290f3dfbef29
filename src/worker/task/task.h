/*
 * The part of the runtime that speaks the worker protocol, for the tasks of ff_runtime_task and for the handlers of
 * ff_runtime_on, which are tasks without a definition.
 */
#ifndef WORKER_TASK_TASK_H
#define WORKER_TASK_TASK_H

#include "flowfabric/runtime_task.h"
#include "worker/step.h"

/* How long a handler that has lost its lease holds back the run's retry and failure handler. C code can't be
 * interrupted, so without a limit a hung step would block both permanently. */
#define LOST_HANDLER_WAIT_US INT64_C(300000000)
enum { TASK_RECHECK_MS = 1000 }; /* the delay of a run that has to wait for a handler or a child */

/* ---- registry.c ---- */
/* Derives the queues and tasks that the runtime claims from its definitions. */
void task_choose_queues(struct ff_runtime *);
enum ff_rc task_register(struct ff_runtime *, struct ff_error *) MUST_USE;
void task_retire(struct ff_runtime *, struct ff_str worker_instance_id, bool crashed);

/* ---- heartbeat.c ---- */
/* Reports long steps, lost leases and a shutdown. Returns the time since boot of the next call. */
int64_t task_send_heartbeat(struct ff_runtime *);
/* The step that the handler is executing, if any. Threads other than the job's must hold the runtime's lock. */
struct ff_running_steps task_view_running(const struct ff_job *, struct ff_running_step *storage);
void task_set_running(struct ff_job *, const struct run *);

/* ---- command.c ---- */
struct task_call {
  struct ff_command command; /* task_send adds the handle */
  const struct ff_command_options *options;
  struct ff_strs undoes;
  struct ff_str inputs_digest;
  struct ff_str encoding; /* of the command's value; absent = JSON, "" = none */
  bool claims;            /* also claim the next run */
  struct ff_apply_commands_result result;
};
/* Repeats the command while the store is unavailable. Clear call->result afterwards, even after an error. */
enum ff_rc task_send(struct ff_job *, struct task_call *, struct ff_error *) MUST_USE;
/* Unless the handler names an encoding, a task's values are JSON, and other values have none. */
struct ff_str task_choose_encoding(const struct ff_job *, struct ff_str given);
/* Ends the invocation because of an error from task_send. */
void task_abort(struct ff_job *, const struct ff_error *);
enum ff_rc task_claim(struct ff_job *, uint64_t wait_ms, struct ff_error *) MUST_USE;
/* Makes the run in job->commands.claim, if there is one, the job's current run. */
void task_accept_claim(struct ff_job *);

/* ---- history.c ---- */
/* These two end the invocation and return false if the history can't be read. */
bool task_load_history(struct ff_job *);
bool task_load_failed_run(struct ff_job *);
/* Marks the step as used. NULL if the history doesn't have the step. */
const struct ff_history_step *task_history_find(struct task_history *, struct ff_str name,
                                                struct ff_str key);
struct ff_step_names task_list_unused(struct job_steps *);
/* Logs the saved steps that the handler didn't use. They may have been renamed, and so have run again. */
void task_log_unused(const struct ff_job *, struct ff_step_names);
void task_history_free(struct task_history *);

/* ---- digest.c ---- */
struct input_digests {
  char exact[EFFECT_KEY_LEN + 1];
  char timeless[EFFECT_KEY_LEN + 1]; /* without what looks like a reading of the clock */
};
void task_digest_input(struct ff_bytes input, struct input_digests *out);

/* ---- calls.c ---- */
#define CALL_RECORD_NAME "recorded calls"
/* Records the calls of this thread for the job, until this function is called with NULL. */
void task_set_current_job(struct ff_job *);
/* Whether this thread is in the handler of the task, and not in an attempt of a step. */
bool task_is_outside_steps(const struct ff_job *);
void task_load_calls(struct job_steps *, const struct ff_history_step *record);
enum ff_rc task_save_calls(struct ff_job *, struct ff_error *) MUST_USE;

/* ---- unfinished.c ---- */
/* May replace the ending of a handler that has returned `code`. */
void task_check_unfinished_work(struct ff_job *, int code);

/* ---- steps.c ---- */
struct ff_str task_idempotency_prefix(const struct run *);
/* Copies the step's state from the history, or counts a new step. */
enum ff_rc task_restore_step(struct run *, struct ff_error *) MUST_USE;
/* Sends a command about the step and copies the step's new state. */
enum ff_rc task_update_step(struct run *, struct task_call *, struct ff_error *) MUST_USE;
/* The same, but an error ends the invocation. False if the invocation is over. */
bool task_send_for_step(struct run *, struct task_call *);
/* False if the invocation is over instead. */
bool task_begin_attempt(struct run *);
/* Records how long the attempt took, for the decision to hand the run over. Returns that duration. */
uint64_t task_time_attempt(const struct run *);
enum ff_rc task_save_step(struct run *, struct ff_bytes result, struct ff_str encoding,
                          struct ff_error *) MUST_USE;
void task_fail_step(struct run *, struct ff_str category, struct ff_str reason);

/* ---- backoff.c ---- */
/* Reads whether the retry of a step is ready. */
enum ff_rc task_refresh_retry(struct run *, struct ff_error *) MUST_USE;
/* The step stays blocked if its backoff is long, or if its retry has to wait for a rate limit. */
void task_await_short_backoff(struct run *);

/* ---- waits.c: these return false if the invocation is over ---- */
bool task_await_step(struct run *, const struct ff_await_step_args *);
/* Fails the run if the key belongs to a child with another input, whose result the handler would get. */
bool task_check_child_input(struct run *, const struct ff_start_child_args *);
bool task_start_child(struct run *, const struct ff_start_child_args *);
bool task_join(struct ff_job *, uint32_t open);
void task_continue_as_new(struct ff_job *, struct ff_bytes input);

/* ---- invocation.c ---- */
/* False if the handler must not be called. */
bool task_begin_invocation(struct ff_job *);
/* Whether the run is paused or has to be handed over, so that no further step should start. */
bool task_must_release(const struct ff_job *);
/* These two end the invocation and return false if a task with a definition is being cancelled. The second also does so
 * if the run must be released. The step is NULL for a call that has none. */
bool task_may_wait(struct ff_job *, const struct run *);
bool task_may_start_work(const struct run *);
/* `children` is how many children must finish to resume the run. */
void task_suspend_run(struct ff_job *, uint32_t children);
void task_release(struct ff_job *, uint32_t delay_ms);
/* Fails the run because of a step that has failed permanently. */
void task_fail_for_step(const struct run *);
/* Fails the run because the handler has not handled the timeout of a wait. */
void task_fail_for_timeout(const struct run *);
/* Sends progress that the engine ignores if a replay repeats it. */
enum ff_rc task_report_progress(struct ff_job *, const struct ff_progress_args *,
                                struct ff_error *) MUST_USE;
enum ff_rc task_send_ending(struct ff_job *, bool may_claim, struct ff_job_ending *) MUST_USE;
/* Reports that the handler of a lost lease has returned, which lets the failure handler start. */
void task_settle(struct ff_job *);

#endif
