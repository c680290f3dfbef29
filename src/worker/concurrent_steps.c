/*
 * See concurrent_steps.h.
 */
#include "worker/concurrent_steps.h"

#include "worker/task/task.h"

#define OUTPUT_ENCODING TEXT_LIT("output")

static struct run *run_of(struct ff_step_run *step) { return (struct run *)(void *)step; }

static enum ff_rc abort_unless_rejected(struct run *run, enum ff_rc rc, struct ff_error *error) {
  if (rc == FF_OK || (rc == FF_VALIDATION && error->code != FF_CODE_unauthorized)) return rc;
  task_abort(run->job, error);
  return FF_STATE;
}

enum ff_rc concurrent_step_open(struct ff_job *job, struct ff_str name, struct ff_str key,
                                enum ff_step_kind kind, struct ff_step_run **step,
                                struct ff_error *error) {
  struct run *run = NULL;
  TRY(run_open(job, name, key, kind, &run, error));
  run->behind = job->steps->saved;
  *step = &run->shown;
  return FF_OK;
}

void concurrent_steps_inherit_keys(struct ff_job *job, const char *run_id, uint32_t generation) {
  struct job_steps *s = job_steps_of(job);
  struct ff_str first = arena_printf(&s->arena, "%s\n0\n", job->task->execution_id.text);
  if (text_equal(job->invocation->idempotency_prefix, first))
    s->inherited_prefix = arena_printf(&s->arena, "%s\n%u\n", run_id, generation);
}

struct concurrent_state concurrent_step_state(const struct ff_step_run *step) {
  const struct run *run = (const void *)step;
  return (struct concurrent_state){run->ended, run->has_timed_out, run->is_blocked,
                                   run->has_failure_details, run->failure_type};
}

void concurrent_step_begin_attempt(struct ff_step_run *step) {
  run_of(step)->began_us = clock_monotonic_us();
}

enum ff_rc concurrent_step_save(struct ff_step_run *step, struct ff_bytes output,
                                struct ff_error *error) {
  struct run *run = run_of(step);
  return abort_unless_rejected(run, task_save_step(run, output, OUTPUT_ENCODING, error), error);
}

enum ff_rc concurrent_step_fail(struct ff_step_run *step, const struct concurrent_failure *failure,
                                struct ff_error *error) {
  struct run *run = run_of(step);
  struct task_call call = {.command = {.type = FF_command_type_fail_step,
                                       .error = {failure->type, failure->message, failure->details},
                                       .value = failure->output,
                                       .attempt = step->tries,
                                       .final = failure->is_final,
                                       .has_retries = true,
                                       .retries = failure->retries,
                                       .has_retry_after_ms = true,
                                       .retry_after_ms = failure->backoff_ms,
                                       .took_ms = task_time_attempt(run)},
                           .encoding = OUTPUT_ENCODING};
  return abort_unless_rejected(run, task_update_step(run, &call, error), error);
}

enum ff_rc concurrent_step_refresh(struct ff_step_run *step, struct ff_error *error) {
  return abort_unless_rejected(run_of(step), task_refresh_retry(run_of(step), error), error);
}

bool concurrent_step_must_yield(const struct ff_step_run *step) {
  const struct run *run = (const void *)step;
  return run->is_blocked || task_must_release(run->job);
}

void concurrent_step_yield(struct ff_step_run *step) {
  struct run *run = run_of(step);
  if (run->is_blocked) task_suspend_run(run->job, UINT32_MAX);
  else task_release(run->job, 0);
}

void runtime_set_step_grace(struct ff_runtime *runtime, uint32_t grace_ms) {
  atomic_store(&runtime->tasks.step_grace_ms, grace_ms);
}
