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

bool task_await_step(struct run *run, const struct ff_await_step_args *wait) {
  struct ff_job *job = run->job;
  const char *unsupported = wait->stay      ? "stay"
                            : wait->news    ? "news"
                            : wait->cleanup ? "cleanup"
                                            : NULL;
  if (unsupported) {
    struct ff_error error;
    (void)error_field(&error, FF_CODE_invalid_input, unsupported,
                      "a task's wait cannot set `%s`; use ff_runtime_on for this handler",
                      unsupported);
    job_reject_step(job, &error);
    return false;
  }
  if (!task_may_wait(job, run) || (!run->is_stored && !open_wait(run, wait))) return false;
  if (!run->ended && task_may_wait(job, run)) task_suspend_run(job, UINT32_MAX);
  return run->ended;
}

/* The engine rejects commands if a low-level operation has created the run's first step, so send an empty one first. */
static bool enable_commands(struct ff_job *job) {
  struct ff_error error;
  struct task_call call = {.command = {.type = FF_command_type_confirm_failures}};
  if (job->steps->saved || job->steps->task.open_children) return true;
  bool is_sent = task_send(job, &call, &error) == FF_OK;
  if (!is_sent) task_abort(job, &error);
  ff_clear(&call.result);
  return is_sent;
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
  if (!is_json_encoding(child->payload_encoding)) { /* a command can't carry another encoding */
    struct ff_start_child_args args = *child;
    args.inherit = true;
    return enable_commands(run->job) && run_start_child(run, &args);
  }
  struct task_call call = {.command = {.type = FF_command_type_start_child,
                                       .execution_kind = child->execution_kind,
                                       .lane_id = child->lane_id,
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
  if (run->key.len) call.inputs_digest = digest_child(child, digest);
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
  if (task_send(job, &call, &error) == FF_OK) job_let_go(job);
  else task_abort(job, &error);
  ff_clear(&call.result);
}
