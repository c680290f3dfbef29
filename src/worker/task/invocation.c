/*
 * Decides when the invocation of a task begins and ends, and reports its ending once the handler has returned.
 */
#include "worker/task/task.h"

#define TIMED_OUT "TimeoutError"
#define STEP_FAILED "StepFailed" /* the error type for which the engine shows the step as the cause */

/* ---- endings that the runtime chooses ---- */

void task_suspend_run(struct ff_job *job, uint32_t children) {
  if (!job_set_final_end(job, JOB_WAITING)) return;
  job->commands.awaited_children = children;
  job->commands.ignores_cancel = !job_has_definition(job) && ff_job_cancel_asked(job);
}

void task_release(struct ff_job *job, uint32_t delay_ms) {
  if (job_set_final_end(job, JOB_RELEASED)) job->commands.release_delay_ms = delay_ms;
}

/* Whether another thread is still in the run's handler, after a timeout or a lost lease. */
static bool has_earlier_invocation(const struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  bool found = false;
  if (job->task->lease_epoch <= 1) return false;
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < r->options.max_concurrent && !found; i++) {
    const struct ff_job *other = &r->jobs[i];
    int64_t lost_at_us = other->commands.lost_at_us;
    if (!other->held || !atomic_load(&other->at_work)) continue;
    found = strcmp(other->commands.run_id.text, job->task->execution_id.text) == 0 &&
            (!lost_at_us || clock_monotonic_us() - lost_at_us < LOST_HANDLER_WAIT_US);
  }
  pthread_mutex_unlock(&r->lock);
  return found;
}

bool task_begin_invocation(struct ff_job *job) {
  job_hear_cancel(job, job->invocation->cancel_requested);
  if (atomic_load(&job->runtime->stop)) task_release(job, 0);
  else if (has_earlier_invocation(job)) task_release(job, TASK_RECHECK_MS);
  else return task_load_history(job);
  return false;
}

/* Without this record, a retry would warn that the run's last steps may have been cleanup. */
static void record_cancellation(struct ff_job *job, const struct run *run) {
  struct ff_open_operation receiver = {.name = run ? run->name : TEXT_LIT("handler"),
                                       .key = run ? run->key : TEXT_LIT("")};
  struct ff_command_options options = {.open = {&receiver, 1}};
  struct task_call call = {
      .command = {.type = FF_command_type_deliver_cancel, .after = job_steps_of(job)->task.seen},
      .options = &options};
  struct ff_error ignored; /* the run is cancelled in any case */
  if (job->steps->saved > call.command.after) call.command.after = job->steps->saved;
  (void)!task_send(job, &call, &ignored);
  ff_clear(&call.result);
}

bool task_may_wait(struct ff_job *job, const struct run *run) {
  const char *reason = ff_job_cancel_asked(job);
  if (!reason || !job_has_definition(job)) return true;
  record_cancellation(job, run);
  ff_job_cancel(job, reason);
  job->is_end_final = true;
  return false;
}

/* See "Stopping" in the worker protocol. */
static bool must_hand_over(const struct ff_job *job) {
  int64_t drain_ends_us = atomic_load(&job->runtime->tasks.drain_ends_us);
  if (!drain_ends_us) return false;
  int64_t left_ms = (drain_ends_us - clock_boot_us()) / 1000;
  for (size_t i = 0; i < TIMED_ATTEMPTS; i++)
    if (left_ms < (int64_t)job->steps->task.attempts_ms[i] * 5 / 4) return true;
  return atomic_load(&job->commands.has_successor);
}

bool task_must_release(const struct ff_job *job) {
  return job->commands.is_paused || must_hand_over(job);
}

bool task_may_start_work(const struct run *run) {
  struct ff_job *job = run->job;
  if (!task_may_wait(job, run)) return false;
  if (!task_must_release(job)) return true;
  task_release(job, 0);
  return false;
}

/* The message has the form that the SDKs use, from which the engine derives the original error. */
void task_fail_for_step(const struct run *run) {
  struct ff_str type = run->failure_type;
  const char *reason = run->shown.failure;
  if (type.len && strncmp(reason, type.ptr, type.len) == 0) type.len = 0;
  ff_job_fail(run->job, FF_failure_class_permanent, STEP_FAILED,
              STEP_FAILED ": " TEXT_FMT ": " TEXT_FMT "%s%s", TEXT_ARG(run->name), TEXT_ARG(type),
              type.len ? ": " : "", reason);
}

void task_fail_for_timeout(const struct run *run) {
  run->job->steps->failed = run;
  ff_job_fail(run->job, FF_failure_class_permanent, TIMED_OUT,
              TIMED_OUT ": timed out waiting for \"" TEXT_FMT "\"", TEXT_ARG(run->name));
}

/* ---- reporting ---- */

enum ff_rc task_report_progress(struct ff_job *job, const struct ff_progress_args *progress,
                                struct ff_error *error) {
  struct ff_error ignored;
  struct task_call call = {.command = {.type = FF_command_type_progress,
                                       .has_percent = true,
                                       .percent = progress->percent,
                                       .text = progress->message,
                                       .has_started_after = true,
                                       .started_after = job->steps->saved}};
  enum ff_rc rc = task_send(job, &call, error ? error : &ignored);
  ff_clear(&call.result);
  return rc;
}

static void describe_failure(const struct ff_job *job, struct ff_command *command) {
  const struct run *step = job->steps ? job->steps->failed : NULL;
  command->failed = true;
  command->error.message = buffer_text(&job->text);
  command->error.type = job->category.len
                            ? job->category
                            : ff_text(ff_word(FF_WORD_failure_class, job->failure_class));
  command->final = job->failure_class == FF_failure_class_permanent ||
                   job->failure_class == FF_failure_class_cancelled;
  if (!step || !text_equal_c(command->error.type, step->has_timed_out ? TIMED_OUT : STEP_FAILED))
    return;
  command->name = step->name;
  command->key = step->key;
}

static void describe_ending(struct ff_job *job, struct ff_command *command) {
  struct ff_str text = buffer_text(&job->text);
  if (job->end == JOB_WAITING) {
    command->type = FF_command_type_suspend;
    command->after = job->steps->task.seen;
    command->children = job->commands.awaited_children;
    command->cancel_seen = job->commands.ignores_cancel;
  } else if (job->end == JOB_RELEASED) {
    command->type = FF_command_type_release;
    command->delay_ms = job->commands.release_delay_ms;
  } else {
    command->type = FF_command_type_finish;
    if (job->steps) command->unused = task_list_unused(job->steps);
    if (job->end == JOB_FAILED) describe_failure(job, command);
    else if (job->end == JOB_CANCELLED)
      command->cancelled = text.len ? text : TEXT_LIT("cancelled");
    else if (job->has_result) command->value = (struct ff_bytes){text.ptr, text.len};
  }
}

static enum ff_outcome outcome_of(enum job_end end, enum ff_public_state state) {
  if (end == JOB_WAITING) return FF_outcome_suspended;
  if (end == JOB_RELEASED) return FF_outcome_delayed;
  if (state == FF_public_state_completed) return FF_outcome_completed;
  if (state == FF_public_state_cancelled) return FF_outcome_cancelled;
  bool is_final = state == FF_public_state_failed || state == FF_public_state_expired;
  return is_final ? FF_outcome_terminal_failed : FF_outcome_retry_scheduled;
}

/* A step that has begun and has no outcome is recorded as interrupted. */
static enum ff_rc send_with_running_step(struct ff_job *job, struct task_call *call,
                                         struct ff_error *error) {
  struct ff_running_step step;
  struct ff_command_options options = {.running = task_view_running(job, &step)};
  if (options.running.count) call->options = &options;
  enum ff_rc rc = task_send(job, call, error);
  call->options = NULL;
  return rc;
}

enum ff_rc task_send_ending(struct ff_job *job, bool may_claim, struct ff_job_ending *ending) {
  struct task_call call = {.claims = may_claim && !atomic_load(&job->runtime->stop) &&
                                     !job->commands.next_claim.runs.count};
  struct ff_error error;
  describe_ending(job, &call.command);
  if (call.command.value.ptr) call.encoding = task_choose_encoding(job, ff_text(job->encoding));
  enum ff_rc rc = send_with_running_step(job, &call, &error);
  if (rc != FF_OK) ending->error = error;
  else ending->outcome = (uint8_t)outcome_of(job->end, call.result.results.items->public_state);
  if (rc == FF_OK) ending->delay_until = call.result.results.items->step.due_at;
  if (ending->outcome == FF_outcome_completed) task_log_unused(job, call.command.unused);
  if (call.result.runs.count) job->commands.next_claim = call.result;
  else ff_clear(&call.result);
  return rc;
}

void task_settle(struct ff_job *job) {
  struct task_call call = {.command = {.type = FF_command_type_settle, .final = true}};
  struct ff_error ignored; /* the failure handler then starts when the lease would have expired */
  (void)!send_with_running_step(job, &call, &ignored);
  ff_clear(&call.result);
}
