/*
 * The runner's side of ff sleep, ff ask and ff receive. A wait holds no resources. Running steps are allowed to
 * finish, and then the task is released and its command stopped. The command runs again when the wait is over.
 */
#include "cli/args.h"
#include "base/os/wakeup.h"
#include "cli/output/out.h"
#include "server.h"

#include <string.h>
#include <unistd.h>

enum { LOOK_MS = 20, QUESTION_MAX = 4096 };

/* Call with the lock held. */
static bool task_has_running_step(const struct task_call *call) {
  const struct task_call *other = call->server->calls;
  while (other && (other->task != call->task || !other->runs)) other = other->next;
  return other != NULL;
}

bool task_is_within_step(const struct task_call *call) {
  pthread_mutex_lock(&call->server->lock);
  const struct task_call *other = call->server->calls;
  while (other && (other->task != call->task || !other->runs ||
                   strcmp(other->step->effect_key, call->within) != 0))
    other = other->next;
  pthread_mutex_unlock(&call->server->lock);
  return other != NULL;
}

bool task_begin_wait(struct task_call *call) {
  struct task *task = call->task;
  pthread_mutex_lock(&call->server->lock);
  for (;;) {
    bool over =
        task->ended || task->given_back || task->child->ending || ff_job_cancelled(task->job);
    if (over || (!task->waits && !task_has_running_step(call))) {
      task->waits = !over;
      pthread_mutex_unlock(&call->server->lock);
      return !over;
    }
    pthread_mutex_unlock(&call->server->lock);
    cli_sleep_ms(LOOK_MS);
    pthread_mutex_lock(&call->server->lock);
  }
}

/* Formats "asks: Deploy it? …", followed by the command that sends the answer. */
static char *describe(const struct task_call *call, const char *question) {
  char text[400], quoted[700], line[1600];
  cli_quoted(call->name, quoted, sizeof quoted);
  snprintf(line, sizeof line, "asks: %s\n  ff send '%s' %s ANSWER",
           cli_line(ff_text(question), text, sizeof text),
           ff_job_task(call->task->job)->execution_id.text, quoted);
  return cli_copy(line, strlen(line));
}

void task_end_wait(struct task_call *call, bool over, const char *question) {
  struct task *task = call->task;
  pthread_mutex_lock(&call->server->lock);
  task->waits = false;
  if (!over && *question) task->question = describe(call, question);
  task->given_back = !over;
  pthread_cond_broadcast(&call->server->idle);
  pthread_mutex_unlock(&call->server->lock);
  if (!over) os_wakeup_signal(ff_job_cancel_fd(task->job));
}

/* A list that is too long gets one item more than the limit, so that await_step rejects it. */
static struct ff_strs split_approvers(const char *list, struct ff_str out[FF_APPROVERS_MAX + 1]) {
  size_t count = 0;
  for (bool more = *list != '\0'; more && count <= FF_APPROVERS_MAX;) {
    list += strspn(list, " ");
    size_t len = strcspn(list, ",");
    out[count++] = (struct ff_str){list, len};
    more = list[len] == ',';
    list += len + more;
  }
  return (struct ff_strs){out, count};
}

void task_wait(struct task_call *call, const struct task_message *asked,
               struct task_message *answer) {
  struct ff_await_step_args args = FF_ARGS(await_step);
  struct ff_str approvers[FF_APPROVERS_MAX + 1];
  const char *question = task_message_text(asked, "question");
  int64_t length = task_message_number(asked, "wait_ms"), began = cli_monotonic_ms();
  if (strlen(question) > QUESTION_MAX || !cli_is_text(question, strlen(question))) {
    task_reject_step(call, "the question must be UTF-8 text of at most 4096 bytes", answer);
    return;
  }
  if (task_is_within_step(call)) { /* waiting for that step to finish would deadlock */
    task_reject_step(call,
                     "cannot wait inside ff step, because waiting suspends the whole run; move the "
                     "wait before or after that step",
                     answer);
    return;
  }
  bool has_signal = task_message_number(asked, "signal");
  if (!task_step_open(call, has_signal ? FF_step_kind_signal : FF_step_kind_sleep, asked, answer))
    return;
  args.cleanup = task_message_number(asked, "cleanup") != 0;
  bool may_suspend = args.cleanup || !ff_job_cancel_asked(call->task->job);
  if (may_suspend && !task_begin_wait(call)) {
    task_message_add(answer, "state", "gone");
    return;
  }
  /* A step that was still running may have failed. */
  if (may_suspend && !task_step_may_begin(call, asked, answer)) {
    task_end_wait(call, true, "");
    return;
  }
  int64_t left = length - (cli_monotonic_ms() - began);
  args.name = ff_text(task_message_text(asked, "name"));
  args.key = ff_text(task_message_text(asked, "key"));
  if (has_signal) args.signal = args.name;
  args.question = ff_text(question);
  args.approvers = split_approvers(task_message_text(asked, "approvers"), approvers);
  args.wait_ms = !length ? 0 : left > 0 ? (uint64_t)left : 1;
  pthread_mutex_lock(&call->task->steps_lock);
  bool over = ff_job_wait(call->task->job, &args, &call->step);
  pthread_mutex_unlock(&call->task->steps_lock);
  if (may_suspend) task_end_wait(call, over, question);
  if (!over) task_message_add(answer, "state", "gone");
  else if (!call->step->failure || task_step_may_begin(call, asked, answer))
    task_step_reply_saved(call, asked, answer);
}
