/*
 * Durable waits for times, signals, answers and children, which hold no resources, and continue as new (runtime.h).
 */
#include "worker/task/task.h"

TRY_CALL(await_step)
TRY_CALL(start_child)
TRY_CALL(await_children)
TRY_CALL(begin_again)
TRY_CALL(read_step)

bool ff_job_wait(struct ff_job *job, const struct ff_await_step_args *wait,
                 struct ff_step_run **step) {
  struct ff_await_step_args args = {0};
  struct ff_await_step_result answer;
  struct ff_error error;
  /* The struct of a program that was built against a release ends before `approvers`. */
  bool is_current = (wait->size & 0xffff) >= sizeof args;
  memcpy(&args, wait, is_current ? sizeof args : offsetof(struct ff_await_step_args, approvers));
  bool sleeps = !args.signal.len && !args.approvers.count;
  struct run *run =
      run_select(job, args.name, args.key, sleeps ? FF_step_kind_sleep : FF_step_kind_signal, step);
  if (!run_may_start(run)) return job_may_continue(job);
  if (job->invocation) return task_await_step(run, &args);
  if (sleeps && !args.wait_ms && !args.until) args.until = 1; /* a time that has passed */
  args.size = FF_SIZES(await_step);
  args.handle = job->task->handle;
  args.behind = run->behind;
  if (try_await_step(job, &args, &answer, &error) != FF_OK) {
    job_give_up(job, &error);
    return false;
  }
  bool over = answer.outcome != FF_outcome_delayed;
  if (answer.outcome == FF_outcome_cancelled) run->shown.failure = "cancellation was requested";
  (void)run_learn(run, &answer.step);
  job_hear_cancel(job, answer.cancel_asked);
  ff_clear(&answer);
  if (!over) job_let_go(job);
  return job_may_continue(job);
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

bool run_start_child(struct run *run, struct ff_start_child_args *args) {
  struct ff_start_child_result answer;
  struct ff_error error;
  args->size = FF_SIZES(start_child);
  args->handle = run->job->task->handle;
  args->behind = run->behind;
  if (try_start_child(run->job, args, &answer, &error) != FF_OK) {
    job_give_up(run->job, &error);
    return false;
  }
  (void)run_learn(run, &answer.step);
  ff_clear(&answer);
  return true;
}

bool ff_job_start(struct ff_job *job, const struct ff_start_child_args *child,
                  struct ff_step_run **step) {
  struct ff_start_child_args args = {0};
  size_t size =
      child->size & 0xffff; /* smaller in a program that was built against an older release */
  memcpy(&args, child, size && size < sizeof args ? size : sizeof args);
  struct run *run = run_select(job, args.name, args.key, FF_step_kind_child, step);
  if (job->invocation && !task_check_child_input(run, &args)) return false;
  if (!run_may_start(run)) return job_may_continue(job);
  return job->invocation ? task_start_child(run, &args) : run_start_child(run, &args);
}

/* Updates the children that have finished since this invocation started them. */
static void refresh_children(struct ff_job *job) {
  struct ff_read_step_args args = FF_ARGS(read_step);
  struct ff_read_step_result answer;
  struct ff_error error;
  args.execution_id = ff_text(job->task->execution_id.text);
  for (struct run *run = job->steps ? job->steps->runs : NULL; run; run = run->next) {
    if (!run->is_child || run->ended) continue;
    args.name = run->name;
    args.key = run->key;
    if (try_read_step(job, &args, &answer, &error) != FF_OK) {
      job_give_up(job, &error);
      return;
    }
    (void)run_learn(run, &answer.step);
    ff_clear(&answer);
  }
}

bool ff_job_join(struct ff_job *job, uint32_t open) {
  struct ff_await_children_args args = FF_ARGS(await_children);
  struct ff_await_children_result answer;
  struct ff_error error;
  if (!job_may_continue(job)) return false;
  if (job->invocation) return task_join(job, open);
  args.handle = job->task->handle;
  args.open = open;
  if (try_await_children(job, &args, &answer, &error) != FF_OK) {
    job_give_up(job, &error);
    return false;
  }
  bool over = answer.outcome == FF_outcome_satisfied;
  ff_clear(&answer);
  if (over) refresh_children(job);
  else job_let_go(job);
  return job_may_continue(job);
}

void ff_job_again(struct ff_job *job, struct ff_bytes input) {
  struct ff_begin_again_args args = FF_ARGS(begin_again);
  struct ff_begin_again_result answer;
  struct ff_error error;
  if (!job_may_continue(job) || (job->invocation && !task_may_wait(job, NULL))) return;
  if (job->invocation && job->steps) task_check_unfinished_work(job, 0);
  if (!job_may_continue(job)) return;
  if (job->invocation && input.ptr) {
    task_continue_as_new(job, input);
    return;
  }
  args.handle = job->task->handle;
  args.input_payload = input;
  args.keep_input = !input.ptr;
  if (try_begin_again(job, &args, &answer, &error) != FF_OK) {
    job_give_up(job, &error);
    return;
  }
  ff_clear(&answer);
  job_let_go(job);
}
