/*
 * Keeps a handler from completing or suspending its run while work that it has started is unfinished or has failed.
 */
#include "worker/task/task.h"

/* A later invocation would repeat the effect of this step, and a completed run might lack it. */
static void reject_abandoned_step(struct ff_job *job) {
  const struct run *run = job->steps->runs;
  while (run && !(run->is_in_loop && !run->ended && !run->is_blocked)) run = run->next;
  if (!run || !task_may_wait(job, run)) return;
  struct ff_error error;
  (void)error_field(&error, FF_CODE_invalid_input, "step",
                    "the handler left the loop of step \"" TEXT_FMT
                    "\" before the step had finished; call ff_step_save or ff_step_fail, and stay "
                    "in the loop until ff_job_step returns false",
                    TEXT_ARG(run->name));
  job->is_end_final = false;
  job_reject_step(job, &error);
}

/* A list that a replay computes again can omit a child, for example because the child has changed the selected rows. */
static void restore_omitted_children(struct ff_job *job) {
  const struct task_history *history = &job->steps->task.own;
  for (size_t i = 0; i < history->count; i++) {
    const struct ff_history_step *step = history->entries[i].step;
    if (!history->entries[i].is_used && step->kind == FF_step_kind_child && step->key.len)
      (void)run_select(job, step->name, step->key, FF_step_kind_child, NULL);
  }
}

static void await_omitted_children(struct ff_job *job) {
  const struct run *failed = NULL, *last_call = job->steps->runs;
  bool has_open_child = false;
  restore_omitted_children(job);
  for (const struct run *run = job->steps->runs; run != last_call; run = run->next) {
    has_open_child = has_open_child || !run->ended;
    if (run->shown.failure) failed = run;
  }
  if (has_open_child) {
    if (task_may_wait(job, NULL)) task_suspend_run(job, 1);
  } else if (failed) {
    job->steps->failed = failed;
    task_fail_for_step(failed);
  }
}

void task_check_unfinished_work(struct ff_job *job, int code) {
  if (job->end == JOB_WAITING || (job->end == JOB_RETURNED && !code)) reject_abandoned_step(job);
  if (job->end == JOB_RETURNED && !code) await_omitted_children(job);
}
