/*
 * Durable waits for times, signals, answers and children, which hold no resources, and continue as new (runtime.h).
 */
#include "worker/task/task.h"

bool ff_job_wait(struct ff_job *job, const struct ff_await_step_args *wait,
                 struct ff_step_run **step) {
  struct ff_await_step_args args = {0};
  /* The struct of a program that was built against a release ends before `approvers`. */
  bool is_current = (wait->size & 0xffff) >= sizeof args;
  memcpy(&args, wait, is_current ? sizeof args : offsetof(struct ff_await_step_args, approvers));
  bool sleeps = !args.signal.len && !args.approvers.count;
  struct run *run =
      run_select(job, args.name, args.key, sleeps ? FF_step_kind_sleep : FF_step_kind_signal, step);
  if (!run_may_start(run)) return job_may_continue(job);
  return task_await_step(run, &args);
}

bool ff_job_sleep(struct ff_job *job, const char *name, uint64_t ms) {
  struct ff_await_step_args args = FF_ARGS(await_step);
  args.name = ff_text(name);
  args.wait_ms = ms;
  return ff_job_wait(job, &args, NULL);
}

bool ff_job_approval(struct ff_job *job, const char *name, const char *question,
                     uint64_t timeout_ms, bool *approved) {
  struct ff_await_step_args args = FF_ARGS(await_step);
  struct ff_step_run *answer = NULL;
  args.name = args.signal = ff_text(name);
  args.question = ff_text(question && *question ? question : name);
  args.wait_ms = timeout_ms;
  bool is_over = ff_job_wait(job, &args, &answer);
  if (approved)
    *approved =
        is_over && answer->done && text_is_yes(text_of(answer->result.ptr, answer->result.len));
  return is_over;
}

bool ff_job_start(struct ff_job *job, const struct ff_start_child_args *child,
                  struct ff_step_run **step) {
  struct ff_start_child_args args = {0};
  size_t size =
      child->size & 0xffff; /* smaller in a program that was built against an older release */
  memcpy(&args, child, size && size < sizeof args ? size : sizeof args);
  struct run *run = run_select(job, args.name, args.key, FF_step_kind_child, step);
  if (!task_check_child_input(run, &args)) return false;
  return run_may_start(run) ? task_start_child(run, &args) : job_may_continue(job);
}

bool ff_job_join(struct ff_job *job, uint32_t open) {
  return job_may_continue(job) && task_join(job, open);
}

void ff_job_again(struct ff_job *job, struct ff_bytes input) {
  if (!job_may_continue(job) || !task_may_wait(job, NULL)) return;
  if (job_has_definition(job) && job->steps) task_check_unfinished_work(job, 0);
  if (job_may_continue(job)) task_continue_as_new(job, input);
}
