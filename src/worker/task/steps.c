/*
 * The steps and undos of a task. A step that has to wait for its retry suspends the run.
 */
#include "worker/task/task.h"

#include "base/json/json_scan.h"

/* ---- the state of a step ---- */

static bool covers_all_keys(struct ff_str entry, struct ff_str name) {
  return entry.len > name.len && text_equal(text_of(entry.ptr, name.len), name) &&
         text_equal_c(text_of(entry.ptr + name.len, entry.len - name.len), FF_ALL_KEYS);
}

struct ff_str task_idempotency_prefix(const struct run *run) {
  struct ff_redone_steps redone = run->job->commands.claim.redone;
  for (size_t i = redone.count; i-- > 0;) { /* a later entry overrides one for every key */
    const struct ff_redone_step *step = &redone.items[i];
    if ((text_equal(step->name, run->name) && !text_compare(step->key, run->key)) ||
        covers_all_keys(step->name, run->name))
      return step->idempotency_prefix;
  }
  struct ff_str inherited = run->job->steps->inherited_prefix;
  return inherited.len ? inherited : run->job->invocation->idempotency_prefix;
}

static void copy_state(struct run *run, const struct ff_history_step *step) {
  struct job_steps *s = run->job->steps;
  run->is_stored = true;
  run->ended = step->seq != 0;
  run->is_blocked = !run->ended && step->state != FF_history_state_ready;
  run->due_at = step->due_at;
  run->is_child = step->kind == FF_step_kind_child;
  run->has_timed_out = step->state == FF_history_state_timed_out;
  run->shown.tries = step->attempts;
  run->shown.done = step->state == FF_history_state_completed;
  if (step->seq > s->saved) s->saved = step->seq;
  if (!run->is_child) s->task.children_after = s->saved;
  if (step->state != FF_history_state_failed && step->state != FF_history_state_withdrawn) return;
  bool has_failed = step->state == FF_history_state_failed;
  run->shown.failure =
      has_failed ? run_copy_string(run, step->error.message) : "the step was withdrawn";
  run->has_failure_details = step->error.details.len > 0;
  run->failure_type = arena_text(&s->arena, step->error.type);
  s->failed = run;
}

static struct ff_bytes or_empty(struct ff_bytes value) {
  return value.ptr ? value : (struct ff_bytes){"", 0};
}

static enum ff_rc count_new_step(struct job_steps *s, struct ff_error *error) {
  if (s->count++ < FF_STEPS_MAX) return FF_OK;
  return error_field(error, FF_CODE_step_limit_exceeded, "name",
                     "the run already has %d steps, which is the limit; move work into child runs",
                     FF_STEPS_MAX);
}

enum ff_rc task_restore_step(struct run *run, struct ff_error *error) {
  if (text_equal_c(run->name, CALL_RECORD_NAME))
    return error_field(error, FF_CODE_invalid_input, "name",
                       "\"" CALL_RECORD_NAME "\" is reserved; use another name");
  const struct ff_history_step *step =
      task_history_find(&run->job->steps->task.own, run->name, run->key);
  if (!step) return count_new_step(run->job->steps, error);
  bool is_withdrawn = step->state == FF_history_state_withdrawn;
  /* An earlier invocation received the cancellation here, and crashed before it could end the run. */
  if (is_withdrawn && ff_job_cancel_asked(run->job)) return FF_OK;
  if (step->kind != run->kind && !is_withdrawn)
    return error_field(error, FF_CODE_invalid_input, "name",
                       "\"" TEXT_FMT "\" is already a %s of this run, not a %s; use another name",
                       TEXT_ARG(run->name), ff_word(FF_WORD_step_kind, step->kind),
                       ff_word(FF_WORD_step_kind, run->kind));
  copy_state(run, step);
  if (run->is_child) run->inputs_digest = step->limit;
  if (run->shown.done) run->shown.result = or_empty(step->value);
  return FF_OK;
}

static void apply_result(struct run *run, const struct task_call *call) {
  const struct ff_command_slot *slot = call->result.results.items;
  const struct ff_history_step *step = &slot->step;
  struct job_steps *s = run->job->steps;
  struct ff_bytes value = slot->saved ? call->command.value : step->value;
  s->task.stored_count += !run->is_stored;
  if (step->seq == s->task.seen + 1) s->task.seen++;
  copy_state(run, step);
  if (run->shown.done) run->shown.result = or_empty(arena_bytes(&s->arena, value));
  if (step->kind == FF_step_kind_signal && run->ended)
    s->task.received =
        (struct ff_received_step){run->name, run->key, api_outcome_digest(step, &s->arena)};
}

enum ff_rc task_update_step(struct run *run, struct task_call *call, struct ff_error *error) {
  call->command.name = run->name;
  call->command.key = run->key;
  call->command.has_started_after = true;
  call->command.started_after = run->behind;
  enum ff_rc rc = task_send(run->job, call, error);
  if (rc == FF_OK && call->result.results.items->step.name.len) apply_result(run, call);
  else if (rc == FF_OK) task_release(run->job, TASK_RECHECK_MS); /* an undo awaits the failed run */
  ff_clear(&call->result);
  return rc;
}

bool task_send_for_step(struct run *run, struct task_call *call) {
  struct ff_error error;
  if (task_update_step(run, call, &error) == FF_OK) return run->job->end == JOB_RETURNED;
  task_abort(run->job, &error);
  return false;
}

/* ---- attempts ---- */

static bool may_attempt(struct run *run) {
  if (!run->is_blocked) return task_may_start_work(run);
  if (task_may_wait(run->job, run)) task_suspend_run(run->job, UINT32_MAX);
  return false;
}

bool task_begin_attempt(struct run *run) {
  if (!may_attempt(run)) return false;
  task_set_running(run->job, run);
  return true;
}

uint64_t task_time_attempt(const struct run *run) {
  struct task_steps *s = &run->job->steps->task;
  return s->attempts_ms[s->attempt_count++ % TIMED_ATTEMPTS] = run_took_ms(run);
}

enum ff_rc task_save_step(struct run *run, struct ff_bytes result, struct ff_str encoding,
                          struct ff_error *error) {
  static const struct ff_command_options late = {.late = true};
  struct ff_job *job = run->job;
  struct task_call call = {.command = {.type = FF_command_type_save_step,
                                       .value = result,
                                       .took_ms = task_time_attempt(run)},
                           .encoding = encoding};
  enum ff_rc rc = atomic_load(&job->lost) ? FF_STATE : task_update_step(run, &call, error);
  if (!atomic_load(&job->lost)) return rc;
  call.options = &late;
  if (rc != FF_OK) rc = task_update_step(run, &call, error);
  atomic_fetch_add(&job->runtime->tasks.late_saves, 1);
  return rc;
}

void task_fail_step(struct run *run, struct ff_str category, struct ff_str reason) {
  bool is_final = text_equal_c(category, "permanent") || text_equal_c(category, "cancelled");
  struct task_call call = {.command = {.type = FF_command_type_fail_step,
                                       .error = {.type = category, .message = reason},
                                       .attempt = run->shown.tries,
                                       .final = is_final,
                                       .took_ms = task_time_attempt(run)}};
  if (!task_send_for_step(run, &call)) return;
  task_set_running(run->job, NULL);
  if (run->is_blocked && !job_has_definition(run->job)) task_await_short_backoff(run);
  if (run->is_blocked && job_may_continue(run->job)) (void)may_attempt(run);
}

/* ---- failure handlers ---- */

static bool require_task(struct ff_job *job, const char *function) {
  struct ff_error error;
  if (job_has_definition(job)) return true;
  (void)error_set(&error, FF_CODE_invalid_input,
                  "%s works only in the after_failure handler of ff_runtime_task", function);
  job_reject_step(job, &error);
  return false;
}

bool ff_job_never_started(const struct ff_job *job) {
  struct ff_bytes input = job->task->input_payload;
  struct json_cursor cursor = {.text = {input.ptr, input.len}};
  for (struct ff_str key, value; json_next_field(&cursor, &key, &value);)
    if (text_equal_c(key, "\"never_started\"")) return text_equal_c(value, "true");
  return false;
}

bool ff_job_failed_step(struct ff_job *job, const char *name, const char *key,
                        struct ff_bytes *result) {
  if (result) *result = (struct ff_bytes){NULL, 0};
  if (!job_may_continue(job) || !require_task(job, __func__) || !task_load_failed_run(job))
    return false;
  const struct ff_history_step *step =
      task_history_find(&job->steps->task.failed_run, ff_text(name), ff_text(key));
  if (result && step && step->state == FF_history_state_completed) *result = or_empty(step->value);
  return true;
}

static bool begin_undo(struct run *run, const char *const *undoes) {
  const struct ff_str nothing = TEXT_LIT(FF_ALL_KEYS);
  struct job_steps *s = run->job->steps;
  struct task_call call = {.command.type = FF_command_type_start_step,
                           .undoes = runtime_copy_names(&s->arena, undoes)};
  if (!call.undoes.count) call.undoes = (struct ff_strs){&nothing, 1};
  else if (!task_load_failed_run(run->job)) return false;
  call.command.after = s->task.failed_run.last;
  if (!task_send_for_step(run, &call) || run->ended) return false;
  task_set_running(run->job, run);
  return true;
}

bool ff_job_undo(struct ff_job *job, const char *name, const char *key, const char *const *undoes,
                 struct ff_step_run **step) {
  struct run *run = run_select(job, ff_text(name), ff_text(key), FF_step_kind_step, step);
  bool starts = run_may_start(run) && require_task(job, __func__) && may_attempt(run) &&
                begin_undo(run, undoes);
  run->is_in_loop = starts;
  return starts;
}
