/*
 * Completes the reused steps of an edited flow (versions.h) by copying their results instead of running their commands.
 */
#include "flow.h"
#include "versions.h"

enum { RECHECK_MS = 100 };

static bool can_lose_race(const struct flow_plan *plan, const struct flow_step *step) {
  for (size_t i = 0; i < plan->step_count; i++)
    for (size_t n = 0; plan->steps[i].cancel_rest && n < plan->steps[i].need_count; n++)
      if (plan->steps[i].needs[n].step == step) return true;
  return false;
}

/* Returns whether the flow has reused steps, and whether some of them are unfinished. */
static bool has_kept_steps(struct run *run, bool *are_pending) {
  bool has_any = false;
  *are_pending = false;
  pthread_mutex_lock(&run->lock);
  for (size_t i = 0; i < run->file.job_count; i++) {
    has_any |= run->lines[i].is_kept;
    *are_pending |= run->lines[i].is_kept && run->lines[i].state == RUN_WAITING;
  }
  pthread_mutex_unlock(&run->lock);
  return has_any;
}

/* If the store did not accept the result, the step stays waiting. */
static void settle_kept(struct ff_job *job, const struct ff_job_ending *ending, void *user) {
  struct run *run = user;
  struct run_line *line = run_find(run, ff_job_task(job)->execution_id.text);
  if (ending->outcome != FF_outcome_completed) return;
  pthread_mutex_lock(&run->lock);
  if (line->state == RUN_WAITING) line->before = true;
  run_settle(run, line, RUN_DONE, NULL, NULL);
  pthread_mutex_unlock(&run->lock);
}

/* Returns false if the earlier run has been erased or rerun, so that the command must run after all. */
static bool copy_result(struct run *run, struct ff_job *job) {
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result found;
  char encoding[64];
  args.execution_id = run_tag(ff_job_task(job)->tags, TAG_KEPT);
  enum ff_rc rc = ff_get_execution_result(run->cli->engine, &args, &found, NULL);
  if (rc == FF_NOT_FOUND) return false;
  if (rc != FF_OK) {
    ff_job_delay(job, cli_now_ms() + RECHECK_MS);
    return true;
  }
  bool has_result = found.outcome == FF_outcome_ok;
  if (has_result) {
    ff_job_on_end(job, settle_kept, run);
    ff_job_result_as(job, found.payload, cli_str(found.encoding, encoding, sizeof encoding));
  }
  ff_clear(&found);
  return has_result;
}

/* Returns false if the run is no longer leased, or can't be read. */
static bool read_restarts(struct run *run, const struct run_line *line, uint32_t *count) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(line->id.text);
  if (ff_describe_execution(run->cli->engine, &args, &found, NULL) != FF_OK) return false;
  bool is_leased = found.execution.leased;
  *count = found.execution.replay_count;
  ff_clear(&found);
  return is_leased;
}

int run_flow_handle(struct ff_job *job, void *user) {
  struct run *run = user;
  const struct run_line *line = run_find(run, ff_job_task(job)->execution_id.text);
  bool are_pending = false;
  uint32_t restarts = 0;
  if (line && !flow_copy_progress(run, job)) return 0;
  /* A reused step may already have won the race, so its rivals wait until the engine knows that. */
  bool is_rival = line && !line->is_kept && can_lose_race(run->plan, line->job->step) &&
                  has_kept_steps(run, &are_pending);
  if (!line || (!line->is_kept && !is_rival)) return run_handle(job, run);
  if (are_pending || !read_restarts(run, line, &restarts)) {
    ff_job_delay(job, cli_now_ms() + RECHECK_MS);
    return 0;
  }
  return line->is_kept && !restarts && copy_result(run, job) ? 0 : run_handle(job, run);
}
