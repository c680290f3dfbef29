/*
 * The runner's side of `ff step`. The client runs the step's command and reports how it exited.
 *
 * A step's outcome is saved regardless of what then happens to the client. A failure doesn't count if the command had
 * been asked to stop.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "server.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PAUSE_MAX_MS = 1000 };
enum { NOTHING_CAME = 1, NOBODY_ANSWERED = 124 /* unlike a "no"; as in timeout(1) */ };
enum { BETWEEN_TRIES_MAX_MS = 10000 }; /* for a longer backoff, the engine releases the task */

/* ---- the engine ---- */

static bool is_transient(const struct ff_error *error) {
  return error->rc == FF_TRANSPORT || error->rc == FF_TIMEOUT || error->rc == FF_UNAVAILABLE ||
         error->rc == FF_RESOURCE_EXHAUSTED || error->code == FF_CODE_retry_exhausted ||
         error->code == FF_CODE_rate_limit_exceeded;
}

/* Retries until the store responds, the lease is lost or the call is rejected. */
static enum ff_rc call_engine(const struct task *task, const char *operation, const void *args,
                              void *result, struct ff_error *error) {
  const struct ff_operation *found = ff_operation_find(ff_text(operation));
  for (int64_t pause = 50;; pause = pause < PAUSE_MAX_MS / 2 ? 2 * pause : PAUSE_MAX_MS) {
    enum ff_rc rc = ff_call(ff_job_engine(task->job), found, args, result, error);
    if (rc == FF_OK || !is_transient(error) || ff_job_cancelled(task->job)) return rc;
    cli_sleep_ms(error->retry_after_ms > pause ? error->retry_after_ms : pause);
  }
}

/* ---- responses ---- */

static void reply_error(struct task_message *answer, const struct ff_error *error) {
  char why[400];
  snprintf(why, sizeof why, "%s: %s%s%s", ff_code_name(error->code), error->field,
           error->field[0] && error->detail[0] ? ": " : "", error->detail);
  task_message_add(answer, "state", "refused");
  task_message_add(answer, "why", why);
}

/* The task can no longer save anything, and its command is about to be stopped. */
static void reply_gone(struct task_message *answer) { task_message_add(answer, "state", "gone"); }

/* The next attempt would be rejected too, so a command that exits with this code is not retried. */
static void handle_rejection(struct task_call *call, const struct ff_error *error,
                             struct task_message *answer) {
  if (error->rc != FF_VALIDATION || error->code == FF_CODE_unauthorized) {
    reply_gone(answer);
    return;
  }
  pthread_mutex_lock(&call->task->server->lock);
  call->task->failed[CLI_USAGE] = true;
  pthread_mutex_unlock(&call->task->server->lock);
  reply_error(answer, error);
}

static void say_run(const struct task_call *call, struct task_message *answer, uint64_t pause_ms) {
  task_message_add(answer, "state", "run");
  task_message_add(answer, "effect_key", call->effect_key);
  task_message_add_number(answer, "pause_ms", (int64_t)pause_ms);
  task_message_add_number(answer, "last", call->tries >= call->retries);
}

/* A failure's exit code is stored in its category, as it is for a whole command. */
static int exit_of(const struct ff_step *step) {
  char category[32];
  int64_t number;
  if (step->state == FF_step_state_done) return 0;
  if (step->state == FF_step_state_timed_out)
    return step->question.len ? NOBODY_ANSWERED : NOTHING_CAME;
  cli_str(step->category, category, sizeof category);
  return strncmp(category, "exit_", 5) == 0 && cli_parse_number(category + 5, 1, 255, &number)
             ? (int)number
             : 1;
}

/* Responds with a step that finished in this invocation or an earlier one. */
static void reply_saved(struct task_call *call, const struct ff_step *step,
                        struct task_message *answer) {
  struct task *task = call->task;
  char reason[1024];
  int code = exit_of(step);
  pthread_mutex_lock(&task->server->lock);
  if (step->saved > task->saved) task->saved = step->saved;
  if (step->state == FF_step_state_failed) task->failed[code] = true; /* excludes timeouts */
  call->runs = false;
  pthread_cond_broadcast(&task->server->idle);
  pthread_mutex_unlock(&task->server->lock);
  task_message_add(answer, "state", "kept");
  task_message_add_number(answer, "exit", code);
  task_message_add(answer, "why", cli_line(step->reason, reason, sizeof reason));
}

/* ---- a step begins ---- */

void task_step_free(struct task_step *step) {
  free(step->name);
  free(step->key);
  free(step);
}

/* Returns false if this invocation has already started a step with the same name and key. */
static bool note_step(struct task_call *call, const char *name, const char *key) {
  struct task *task = call->task;
  struct task_step *step = cli_alloc(sizeof *step);
  *step = (struct task_step){NULL, cli_copy(name, strlen(name)), cli_copy(key, strlen(key))};
  pthread_mutex_lock(&task->server->lock);
  const struct task_step *other = task->steps;
  while (other && (strcmp(other->name, name) != 0 || strcmp(other->key, key) != 0))
    other = other->next;
  if (!other) {
    step->next = task->steps;
    task->steps = step;
    call->behind = task->saved;
  }
  pthread_mutex_unlock(&task->server->lock);
  if (other) {
    task_step_free(step);
    return false;
  }
  call->name = ff_text(step->name);
  call->key = ff_text(step->key);
  return true;
}

/* Counts locally, because steps that are running concurrently are not in the store yet. */
static enum ff_rc count_new_step(struct task *task, uint32_t stored, struct ff_error *error) {
  if (task->step_count < stored) task->step_count = stored;
  if (task->step_count++ < FF_STEPS_MAX) return FF_OK;
  *error = (struct ff_error){.rc = FF_VALIDATION, .code = FF_CODE_step_limit_exceeded};
  snprintf(error->detail, sizeof error->detail,
           "the run already has %d steps, which is the limit; split the work into several runs",
           FF_STEPS_MAX);
  return error->rc;
}

bool task_step_is_over(struct task_call *call, struct task_message *answer) {
  struct task *task = call->task;
  struct ff_read_step_result found;
  struct ff_error error;
  pthread_mutex_lock(&task->reading);
  enum ff_rc rc = ff_job_read_step(task->job, call->name, call->key, &found, &error);
  if (rc == FF_OK && found.outcome == FF_outcome_not_found) {
    rc = count_new_step(task, found.step_count, &error);
    if (rc != FF_OK) ff_clear(&found);
  }
  pthread_mutex_unlock(&task->reading);
  if (rc != FF_OK) {
    handle_rejection(call, &error, answer);
    return true;
  }
  bool over = found.outcome == FF_outcome_ok && found.step.state != FF_step_state_trying &&
              found.step.state != FF_step_state_waiting;
  call->generation = found.generation;
  call->tries = found.step.tries;
  if (over) {
    reply_saved(call, &found.step, answer);
    answer->size = found.step.result.len;
    answer->bytes = cli_copy(found.step.result.ptr, answer->size);
  }
  ff_clear(&found);
  return over;
}

bool task_step_take_up(struct task_call *call, const struct task_message *asked,
                       struct task_message *answer) {
  if (note_step(call, task_message_text(asked, "name"), task_message_text(asked, "key")))
    return !task_step_is_over(call, answer);
  task_message_add(answer, "state", "refused");
  task_message_add(answer, "why",
                   "this name and key were already used in this invocation; give each step in a "
                   "loop its own --key");
  return false;
}

bool task_step_may_begin(const struct task_call *call, const struct task_message *asked,
                         struct task_message *answer) {
  const char *reason = ff_job_cancel_asked(call->task->job);
  char why[400];
  if (!reason || task_message_number(asked, "cleanup")) return true;
  snprintf(why, sizeof why,
           "the run is being cancelled, so only steps with --cleanup can start: %s", reason);
  task_message_add(answer, "state", "refused");
  task_message_add(answer, "why", why);
  task_message_add_number(answer, "exit", TASK_IS_TO_END);
  return false;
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

void task_step_begin(struct task_call *call, const struct task_message *asked,
                     struct task_message *answer) {
  if (!task_step_take_up(call, asked, answer) || !task_step_may_begin(call, asked, answer)) return;
  call->retries = task_message_number(asked, "retries");
  ff_step_effect_key(ff_job_task(call->task->job)->execution_id.text, call->generation, call->name,
                     call->key, call->effect_key);
  call->began_at = cli_monotonic_ms();
  if (may_run(call)) say_run(call, answer, 0);
  else reply_gone(answer);
}

/* ---- an attempt finishes ---- */

static uint64_t took_ms(const struct task_call *call) {
  int64_t took = cli_monotonic_ms() - call->began_at;
  return took > 0 ? (uint64_t)took : 0;
}

/* The output of the step's command. */
static struct ff_bytes output_of(const struct task_message *asked) {
  return (struct ff_bytes){asked->size ? asked->bytes : "", asked->size};
}

static enum ff_rc save(struct task_call *call, struct ff_bytes output, struct task_message *answer,
                       struct ff_error *error) {
  struct ff_save_step_args args = FF_ARGS(save_step);
  struct ff_save_step_result saved;
  args.handle = ff_job_task(call->task->job)->handle;
  args.name = call->name;
  args.key = call->key;
  args.result = output;
  args.result_encoding = ff_text("output");
  args.behind = call->behind;
  args.took_ms = took_ms(call);
  enum ff_rc rc = call_engine(call->task, "save_step", &args, &saved, error);
  if (rc != FF_OK) return rc;
  reply_saved(call, &saved.step, answer);
  ff_clear(&saved);
  return FF_OK;
}

/* A failed attempt. */
struct failure {
  char category[32], reason[400];
  bool final;
  struct ff_bytes output; /* absent = no output to save */
};

/* A rate-limited retry suspends the run, like a wait, once no other step is running. The engine does
 * so when the failure is reported again without its output. False if the command may continue. */
static bool suspend_for_retry(struct task_call *call, struct ff_fail_step_args args) {
  struct ff_fail_step_result failed;
  struct ff_error error;
  bool suspended = true;
  pthread_mutex_lock(&call->server->lock);
  call->runs = false;
  pthread_mutex_unlock(&call->server->lock);
  if (!task_begin_wait(call)) return true;
  args.result = (struct ff_bytes){NULL, 0};
  args.result_encoding = (struct ff_str){NULL, 0};
  if (call_engine(call->task, "fail_step", &args, &failed, &error) == FF_OK) {
    suspended = failed.outcome == FF_outcome_delayed;
    ff_clear(&failed);
  }
  if (suspended) ff_job_released(call->task->job);
  task_end_wait(call, !suspended, "");
  return suspended || !may_run(call);
}

static enum ff_rc fail(struct task_call *call, const struct failure *failure,
                       struct task_message *answer, struct ff_error *error) {
  struct ff_fail_step_args args = FF_ARGS(fail_step);
  struct ff_fail_step_result failed;
  char policy[160];
  snprintf(policy, sizeof policy,
           "{\"max_retries\":%" PRId64
           ",\"backoff\":{\"type\":\"exponential\","
           "\"initial_delay_ms\":1000,\"max_delay_ms\":%d}}",
           call->retries, BETWEEN_TRIES_MAX_MS);
  args.handle = ff_job_task(call->task->job)->handle;
  args.name = call->name;
  args.key = call->key;
  args.reason = ff_text(failure->reason);
  args.category = ff_text(failure->category);
  args.retry_policy_json = ff_text(policy);
  args.tries = call->tries + 1;
  args.final = failure->final;
  args.result = failure->output;
  args.result_encoding = ff_text("output");
  args.behind = call->behind;
  args.took_ms = took_ms(call);
  enum ff_rc rc = call_engine(call->task, "fail_step", &args, &failed, error);
  if (rc != FF_OK) return rc;
  call->tries = failed.step.tries;
  if (failed.rate_limited && suspend_for_retry(call, args)) {
    reply_gone(answer);
  } else if (failed.outcome == FF_outcome_retry_scheduled) {
    call->began_at = cli_monotonic_ms() + (int64_t)failed.pause_ms;
    say_run(call, answer, failed.pause_ms);
  } else {
    reply_saved(call, &failed.step, answer);
  }
  ff_clear(&failed);
  return FF_OK;
}

void task_step_end(struct task_call *call, const struct task_message *asked,
                   struct task_message *answer) {
  int code = (int)task_message_number(asked, "exit");
  bool cut = task_message_number(asked, "cut") != 0, done = !code && !cut;
  struct failure failure = {.final = cut, .output = output_of(asked)};
  struct ff_error error;
  if (code && call->task->child->ending) {
    reply_gone(answer);
    return;
  }
  snprintf(failure.category, sizeof failure.category, "exit_%d", code ? code : 1);
  snprintf(failure.reason, sizeof failure.reason, "exit %d", code);
  if (cut) {
    failure.output = (struct ff_bytes){NULL, 0};
    snprintf(failure.reason, sizeof failure.reason,
             "standard output exceeds the limit of %d bytes; write it to a file instead",
             TASK_BYTES_MAX);
  }
  enum ff_rc rc =
      done ? save(call, failure.output, answer, &error) : fail(call, &failure, answer, &error);
  if (rc != FF_OK && error.code == FF_CODE_payload_too_large) { /* for the server in between */
    failure.output = (struct ff_bytes){NULL, 0};
    failure.final = true;
    snprintf(failure.reason, sizeof failure.reason, "standard output is too large: %s",
             error.detail);
    rc = fail(call, &failure, answer, &error);
  }
  /* The command has reported its own failure, so `ff step` need not print the reason. */
  if (rc == FF_OK && code && !failure.final) task_message_add_number(answer, "command_failed", 1);
  if (rc != FF_OK) handle_rejection(call, &error, answer);
}
