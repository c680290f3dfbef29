/*
 * The waits and children of a task, and continue as new.
 */
#include "worker/task/task.h"

static bool open_wait(struct run *run, const struct ff_await_step_args *wait) {
  struct ff_command_options options = {.approvers = wait->approvers};
  struct task_call call = {
      .command = {.type = FF_command_type_wait,
                  .signal = wait->approvers.count && !wait->signal.len ? wait->name : wait->signal,
                  .question = wait->question,
                  .has_duration_ms = wait->wait_ms != 0,
                  .duration_ms = wait->wait_ms < INT64_MAX ? (int64_t)wait->wait_ms : INT64_MAX,
                  .until = wait->until},
      .options = wait->approvers.count ? &options : NULL};
  return task_send_for_step(run, &call);
}

static bool check_task_wait(struct ff_job *job, const struct ff_await_step_args *wait) {
  const char *unsupported = wait->stay      ? "stay"
                            : wait->news    ? "news"
                            : wait->cleanup ? "cleanup"
                                            : NULL;
  struct ff_error error;
  if (!unsupported) return true;
  (void)error_field(&error, FF_CODE_invalid_input, unsupported,
                    "a task's wait cannot set `%s`; use ff_runtime_on for this handler",
                    unsupported);
  job_reject_step(job, &error);
  return false;
}

/* The wait must not take a signal or time out during the cleanup, because a replay would then skip that cleanup. */
static bool interrupt_wait(struct run *run) {
  struct task_call call = {.command.type = FF_command_type_withdraw};
  if (run->is_stored && !task_send_for_step(run, &call)) return false;
  if (!run->ended || run->shown.failure) run->shown.failure = "cancellation was requested";
  return true;
}

bool task_await_step(struct run *run, const struct ff_await_step_args *wait) {
  struct ff_job *job = run->job;
  bool has_definition = job_has_definition(job);
  bool is_interruptible = !has_definition && !wait->cleanup;
  if ((has_definition && !check_task_wait(job, wait)) || !task_may_wait(job, run)) return false;
  if (is_interruptible && ff_job_cancel_asked(job)) return interrupt_wait(run);
  if ((!run->is_stored || wait->stay) && !open_wait(run, wait)) return false;
  if (run->ended || wait->stay) return true;
  if (!task_may_wait(job, run)) return false;
  if (is_interruptible && ff_job_cancel_asked(job)) return interrupt_wait(run);
  task_suspend_run(job, wait->news && wait->children ? wait->children : UINT32_MAX);
  job->commands.ignores_cancel = wait->cleanup;
  return false;
}

#define CHILD_DIGEST_PREFIX "c:" /* the digests of other SDKs are not comparable */
enum { PREFIX_LEN = sizeof CHILD_DIGEST_PREFIX - 1, HALF_LEN = 16 };
enum { CHILD_DIGEST_LEN = PREFIX_LEN + 2 * HALF_LEN };

static struct ff_str digest_child(const struct ff_start_child_args *child,
                                  char out[CHILD_DIGEST_LEN + 1]) {
  struct input_digests digests;
  task_digest_input(child->input_payload, &digests);
  snprintf(out, CHILD_DIGEST_LEN + 1, CHILD_DIGEST_PREFIX "%.*s%.*s", HALF_LEN, digests.exact,
           HALF_LEN, digests.timeless);
  return ff_text(out);
}

bool task_check_child_input(struct run *run, const struct ff_start_child_args *child) {
  char digest[CHILD_DIGEST_LEN + 1];
  const char *saved = run->inputs_digest.ptr;
  if (run->inputs_digest.len != CHILD_DIGEST_LEN ||
      memcmp(saved, CHILD_DIGEST_PREFIX, PREFIX_LEN) != 0)
    return true;
  (void)digest_child(child, digest);
  for (size_t at = PREFIX_LEN; at < CHILD_DIGEST_LEN; at += HALF_LEN)
    if (memcmp(saved + at, digest + at, HALF_LEN) == 0) return true;
  struct ff_error error;
  (void)error_field(&error, FF_CODE_invalid_input, "input_payload",
                    "the child \"" TEXT_FMT "\" with the key \"" TEXT_FMT
                    "\" was started with another input; use a key that identifies the item, and "
                    "compute an input that can change in a step",
                    TEXT_ARG(run->name), TEXT_ARG(run->key));
  job_reject_step(run->job, &error);
  return false;
}

static bool send_child(struct run *run, const struct ff_start_child_args *child) {
  run->behind = run->job->steps->task.children_after;
  bool has_target = child->execution_kind.len || child->lane_id.len;
  struct task_call call = {.command = {.type = FF_command_type_start_child,
                                       .execution_kind = child->execution_kind,
                                       .lane_id = has_target ? child->lane_id : TEXT_LIT("default"),
                                       .value = child->input_payload,
                                       .priority = child->priority,
                                       .tags = child->tags,
                                       .policy = child->policy,
                                       .detached = child->detached,
                                       .limits = child->limits,
                                       .extra_limits = child->extra_limits,
                                       .share = child->share,
                                       .definition = child->definition,
                                       .trace = child->trace}};
  char digest[CHILD_DIGEST_LEN + 1];
  call.encoding = task_choose_encoding(run->job, child->payload_encoding);
  if (run->key.len && job_has_definition(run->job))
    call.inputs_digest = digest_child(child, digest);
  return task_send_for_step(run, &call);
}

bool task_start_child(struct run *run, const struct ff_start_child_args *child) {
  if (!run->is_stored && !(task_may_start_work(run) && send_child(run, child))) return false;
  run->job->steps->task.open_children += !run->ended;
  return true;
}

bool task_join(struct ff_job *job, uint32_t open) {
  struct job_steps *s = job_steps_of(job);
  /* A partial join only limits concurrency. A retry must not treat later children as dependent on a failed one. */
  if (!open) s->task.children_after = s->saved;
  if (s->task.open_children <= open) return true;
  if (task_may_wait(job, NULL)) task_suspend_run(job, s->task.open_children - open);
  return false;
}

void task_continue_as_new(struct ff_job *job, struct ff_bytes input) {
  struct ff_error error;
  struct task_call call = {.command = {.type = FF_command_type_continue_as_new, .value = input}};
  struct ff_str encoding = job->task->payload_encoding;
  if (!input.ptr) call.command.value = job->task->input_payload;
  if (!input.ptr || !job_has_definition(job))
    call.encoding = encoding.len ? encoding : TEXT_LIT("");
  if (task_send(job, &call, &error) == FF_OK) job_let_go(job);
  else task_abort(job, &error);
  ff_clear(&call.result);
}
