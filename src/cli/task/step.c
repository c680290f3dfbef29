/*
 * The runner's side of `ff step`. The client runs the step's command and reports how it exited.
 *
 * A step's outcome is saved regardless of what then happens to the client. A failure doesn't count if the command had
 * been asked to stop.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "server.h"

#include <string.h>

enum { NOTHING_CAME = 1, NOBODY_ANSWERED = 124 /* unlike a "no"; as in timeout(1) */ };
enum { FIRST_BACKOFF_MS = 1000, BACKOFF_MAX_MS = 10000 };

/* ---- responses ---- */

/* The task can no longer save anything, and its command is about to be stopped. */
static void reply_gone(struct task_message *answer) { task_message_add(answer, "state", "gone"); }

static void stop_running(struct task_call *call) {
  pthread_mutex_lock(&call->server->lock);
  call->runs = false;
  pthread_mutex_unlock(&call->server->lock);
}

static void handle_error(struct task_call *call, enum ff_rc rc, const struct ff_error *error,
                         struct task_message *answer) {
  char why[400];
  if (rc != FF_VALIDATION) {
    if (!ff_job_cancelled(call->task->job)) task_end_wait(call, false, "");
    reply_gone(answer);
    return;
  }
  snprintf(why, sizeof why, "%s: %s%s%s", ff_code_name(error->code), error->field,
           error->field[0] && error->detail[0] ? ": " : "", error->detail);
  stop_running(call);
  task_reject_step(call, why, answer);
}

/* A failure's exit code is stored in its type, as it is for a whole command. */
static int exit_of(const struct ff_step_run *step, bool is_question) {
  struct concurrent_state state = concurrent_step_state(step);
  char type[32];
  int64_t number;
  if (step->done) return 0;
  if (state.has_timed_out) return is_question ? NOBODY_ANSWERED : NOTHING_CAME;
  cli_str(state.failure_type, type, sizeof type);
  return strncmp(type, "exit_", 5) == 0 && cli_parse_number(type + 5, 1, 255, &number) ? (int)number
                                                                                       : 1;
}

/* 0.6.0 saved exit codes without details, and let scripts continue after them. */
static bool predates_may_fail(const struct ff_step_run *step) {
  struct concurrent_state state = concurrent_step_state(step);
  return !state.has_failure_details && text_starts_with(state.failure_type, "exit_");
}

static void reply_outcome(struct task_call *call, bool is_question, struct task_message *answer) {
  char reason[1024];
  int code = exit_of(call->step, is_question);
  cli_line(ff_text(call->step->failure), reason, sizeof reason);
  if (call->step->failure && !predates_may_fail(call->step))
    task_note_failure(call, code, true, reason);
  stop_running(call);
  task_message_add(answer, "state", "kept");
  task_message_add_number(answer, "exit", code);
  task_message_add(answer, "why", reason);
}

/* A history omits the output of a failed step. */
void task_step_reply_saved(struct task_call *call, const struct task_message *asked,
                           struct task_message *answer) {
  struct ff_read_step_result failed = {0};
  struct ff_error error;
  enum ff_rc rc = FF_OK;
  if (call->step->failure) {
    pthread_mutex_lock(&call->task->steps_lock);
    rc = ff_job_read_step(call->task->job, ff_text(task_message_text(asked, "name")),
                          ff_text(task_message_text(asked, "key")), &failed, &error);
    pthread_mutex_unlock(&call->task->steps_lock);
  }
  if (rc != FF_OK) {
    reply_gone(answer);
    return;
  }
  struct ff_bytes output = call->step->failure ? failed.step.result : call->step->result;
  reply_outcome(call, *task_message_text(asked, "question"), answer);
  answer->size = output.len;
  answer->bytes = cli_copy(output.ptr, output.len);
  ff_clear(&failed);
}

/* ---- an attempt begins ---- */

bool task_step_open(struct task_call *call, enum ff_step_kind kind,
                    const struct task_message *asked, struct task_message *answer) {
  struct ff_str name = ff_text(task_message_text(asked, "name"));
  struct ff_error error;
  pthread_mutex_lock(&call->task->steps_lock);
  enum ff_rc rc = concurrent_step_open(
      call->task->job, name, ff_text(task_message_text(asked, "key")), kind, &call->step, &error);
  pthread_mutex_unlock(&call->task->steps_lock);
  if (rc != FF_OK) handle_error(call, rc, &error, answer);
  else if (concurrent_step_state(call->step).is_finished)
    task_step_reply_saved(call, asked, answer);
  else return true;
  return false;
}

/* A step that encloses this one, or shares a pipeline with it, can't finish unless this one runs. */
static bool is_needed_by_running_step(const struct task_call *call) {
  bool is_needed = task_is_within_step(call);
  pthread_mutex_lock(&call->server->lock);
  for (const struct task_call *other = call->server->calls; other; other = other->next)
    if (other != call && other->task == call->task && other->runs)
      is_needed |= call->reads_input || other->reads_input;
  pthread_mutex_unlock(&call->server->lock);
  return is_needed;
}

/* Ends the invocation like a wait, once no other step is running. Returns false if the step may start instead.
 * A command that is already being stopped may use its remaining time. */
static bool yield_if_needed(struct task_call *call) {
  struct task *task = call->task;
  pthread_mutex_lock(&task->steps_lock);
  bool must_yield = concurrent_step_must_yield(call->step);
  pthread_mutex_unlock(&task->steps_lock);
  if (!must_yield || task->child->ending || is_needed_by_running_step(call)) return false;
  stop_running(call);
  if (!task_begin_wait(call)) return true;
  pthread_mutex_lock(&task->steps_lock);
  concurrent_step_yield(call->step);
  pthread_mutex_unlock(&task->steps_lock);
  task_end_wait(call, false, "");
  return true;
}

/* A step must not start concurrently with a wait that may release the task. */
static bool may_run(struct task_call *call) {
  struct task *task = call->task;
  pthread_mutex_lock(&task->server->lock);
  while (task->waits) pthread_cond_wait(&task->server->idle, &task->server->lock);
  call->runs = !task->given_back;
  pthread_mutex_unlock(&task->server->lock);
  return call->runs;
}

static void begin_attempt(struct task_call *call, struct task_message *answer) {
  if (yield_if_needed(call) || !may_run(call)) {
    reply_gone(answer);
    return;
  }
  concurrent_step_begin_attempt(call->step);
  task_message_add(answer, "state", "run");
  task_message_add(answer, "effect_key", call->step->effect_key);
  task_message_add_number(answer, "last", call->step->tries >= call->retries);
}

void task_step_begin(struct task_call *call, const struct task_message *asked,
                     struct task_message *answer) {
  if (!task_step_open(call, FF_step_kind_step, asked, answer) ||
      !task_step_may_begin(call, asked, answer))
    return;
  call->retries = task_message_number(asked, "retries");
  call->reads_input = task_message_number(asked, "stdin");
  begin_attempt(call, answer);
}

void task_step_retry(struct task_call *call, struct task_message *answer) {
  struct ff_error error;
  pthread_mutex_lock(&call->task->steps_lock);
  enum ff_rc rc = concurrent_step_refresh(call->step, &error);
  pthread_mutex_unlock(&call->task->steps_lock);
  if (rc != FF_OK) handle_error(call, rc, &error, answer);
  else if (concurrent_step_state(call->step).is_finished) reply_outcome(call, false, answer);
  else begin_attempt(call, answer);
}

/* ---- an attempt finishes ---- */

static uint64_t backoff_ms(const struct ff_step_run *step) {
  return step->tries < 4 ? FIRST_BACKOFF_MS << step->tries : BACKOFF_MAX_MS;
}

/* Output that can't be saved fails the step permanently. Call with the lock of the steps held. */
static enum ff_rc save_attempt(struct task_call *call, const struct task_message *asked,
                               bool *has_lost_output, struct ff_error *error) {
  int code = (int)task_message_number(asked, "exit");
  char type[32], message[400], details[64];
  /* A retry keeps the failures that the script has handled (op/retry/retry_plan.c). */
  snprintf(details, sizeof details, "{\"exit_code\":%d%s}", code,
           call->may_fail ? "" : ",\"fails_run\":true");
  snprintf(type, sizeof type, "exit_%d", code ? code : 1);
  snprintf(message, sizeof message, "exit %d", code);
  struct concurrent_failure failure = {.type = ff_text(type),
                                       .message = ff_text(message),
                                       .details = ff_text(details),
                                       .output = {asked->size ? asked->bytes : "", asked->size},
                                       .retries = (uint32_t)call->retries,
                                       .backoff_ms = backoff_ms(call->step)};
  if (task_message_number(asked, "leftovers")) {
    failure.message = TEXT_LIT(CHILD_LEFTOVER_REASON);
    failure.is_final = true;
  }
  if (task_message_number(asked, "cut")) {
    snprintf(message, sizeof message,
             "standard output exceeds the limit of %d bytes; write it to a file instead",
             TASK_BYTES_MAX);
  } else {
    enum ff_rc rc = code ? concurrent_step_fail(call->step, &failure, error)
                         : concurrent_step_save(call->step, failure.output, error);
    if (rc == FF_OK || error->code != FF_CODE_payload_too_large) return rc;
    snprintf(message, sizeof message, "standard output is too large: %s", error->detail);
  }
  failure.message = ff_text(message);
  failure.output = (struct ff_bytes){NULL, 0};
  failure.is_final = *has_lost_output = true;
  return concurrent_step_fail(call->step, &failure, error);
}

void task_step_end(struct task_call *call, const struct task_message *asked,
                   struct task_message *answer) {
  bool has_failed = task_message_number(asked, "exit"), has_lost_output = false;
  uint64_t delay_ms = backoff_ms(call->step);
  struct ff_error error;
  if (has_failed && call->task->child->ending) {
    reply_gone(answer);
    return;
  }
  if (task_reject_dependent_result(call, asked, answer)) {
    stop_running(call);
    return;
  }
  pthread_mutex_lock(&call->task->steps_lock);
  enum ff_rc rc = save_attempt(call, asked, &has_lost_output, &error);
  pthread_mutex_unlock(&call->task->steps_lock);
  if (rc != FF_OK) {
    handle_error(call, rc, &error, answer);
  } else if (concurrent_step_state(call->step).is_finished) {
    reply_outcome(call, false, answer);
    /* The command has reported its own failure, so `ff step` need not print the reason. */
    if (has_failed && !has_lost_output && !task_message_number(asked, "leftovers"))
      task_message_add_number(answer, "command_failed", 1);
  } else {
    task_message_add(answer, "state", "backoff");
    task_message_add_number(answer, "pause_ms", (int64_t)delay_ms);
  }
}
