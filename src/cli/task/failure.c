/*
 * A run completes only if every step that it started has succeeded, or the script has said that the step may fail.
 * Shells continue after a failed command, so the runner enforces this.
 */
#include "cli/output/out.h"
#include "server.h"

#include <sys/wait.h>

void task_note_failure(const struct task_call *call, int code, bool is_final, const char *reason) {
  struct task_failure *failure = &call->task->failure;
  if (call->may_fail) return;
  if (code < 1 || code > 255) code = 1;
  pthread_mutex_lock(&call->server->lock);
  if (!failure->code) {
    *failure = (struct task_failure){.code = code};
    snprintf(failure->name, sizeof failure->name, "%s", call->name);
    snprintf(failure->reason, sizeof failure->reason, "step \"%s\" failed: %.400s", call->name,
             reason);
    if (!*call->name) snprintf(failure->reason, sizeof failure->reason, "%s", reason);
  }
  failure->is_final |= is_final;
  pthread_mutex_unlock(&call->server->lock);
  task_mark_dependents(call, code);
}

static void reply_rejected(struct task_message *answer, const char *why, int code) {
  task_message_add(answer, "state", "refused");
  task_message_add(answer, "why", why);
  task_message_add_number(answer, "exit", code);
}

void task_reject_step(const struct task_call *call, const char *why, struct task_message *answer) {
  task_note_failure(call, CLI_USAGE, true, why);
  reply_rejected(answer, why, CLI_USAGE);
}

static bool reject_after_failure(const struct task_call *call, struct task_message *answer) {
  char why[800];
  pthread_mutex_lock(&call->server->lock);
  struct task_failure failure = call->task->failure;
  pthread_mutex_unlock(&call->server->lock);
  if (!failure.code) return false;
  if (*failure.name)
    snprintf(why, sizeof why,
             "step \"%s\" failed, so \"%s\" can't start; to handle the failure, add --may-fail to "
             "\"%s\"",
             failure.name, call->name, failure.name);
  else snprintf(why, sizeof why, "can't start after an earlier error: %s", failure.reason);
  task_mark_dependents(call, CLI_USAGE);
  reply_rejected(answer, why, CLI_USAGE);
  return true;
}

/* The step gets no outcome, so every kind of retry runs it again. */
bool task_reject_dependent_result(struct task_call *call, const struct task_message *asked,
                                  struct task_message *answer) {
  char why[400];
  struct task_dependency failed =
      task_find_failed_dependency(call, task_message_number(asked, "input_ended_at"));
  if (!failed.code) return false;
  snprintf(why, sizeof why, "not saved, because it depends on step \"%s\", which did not complete",
           failed.name);
  task_mark_dependents(call, failed.code);
  reply_rejected(answer, why, failed.code);
  return true;
}

/* The status of an interrupted wait is the script's to handle, like an answer. */
bool task_step_may_begin(const struct task_call *call, const struct task_message *asked,
                         struct task_message *answer) {
  const char *reason = ff_job_cancel_asked(call->task->job);
  char why[400];
  if (task_message_number(asked, "cleanup")) return true;
  if (!reason) return !reject_after_failure(call, answer);
  snprintf(why, sizeof why,
           "the run is being cancelled, so only steps with --cleanup can start: %s", reason);
  if (ff_text_is(ff_text(task_message_text(asked, "ask")), "step"))
    task_note_failure(call, TASK_IS_TO_END, false, why);
  reply_rejected(answer, why, TASK_IS_TO_END);
  return false;
}

struct task_verdict task_apply_steps(const struct task *task, int status) {
  const struct task_failure *failure = &task->failure;
  if (!WIFEXITED(status)) return (struct task_verdict){.status = status};
  if (!status && failure->code)
    return (struct task_verdict){failure->code << 8, failure->is_final, failure->reason};
  return (struct task_verdict){status, failure->is_final};
}
