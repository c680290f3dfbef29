/*
 * The steps of a handler (runtime.h). Steps that an earlier invocation completed are skipped.
 */
#include "worker/task/task.h"

#include <stdlib.h>

enum { SLICE_MS = 50, CLOCK_PROBE_MS = 20 };

/* ---- store calls ---- */

TRY_CALL(read_step)
TRY_CALL(save_step)
TRY_CALL(fail_step)

void job_reject_step(struct ff_job *job, const struct ff_error *error) {
  char why[512];
  ff_error_format(error, why, sizeof why);
  runtime_log(job->runtime, FF_LOG_WARN, "%s: step call failed: %s", job->task->execution_id.text,
              why);
  ff_job_fail(job, FF_failure_class_permanent, "step", "step rejected: %s", why);
  job->is_end_final = true;
}

void job_give_up(struct ff_job *job, const struct ff_error *error) {
  job_reject_step(job, error);
  /* The step itself is valid, so the failure isn't reported, and the run resumes when its lease expires. */
  if (error->rc != FF_VALIDATION || error->code == FF_CODE_unauthorized) job_lose_lease(job);
}

static bool job_is_over(const struct ff_job *job) {
  return job->end != JOB_RETURNED || ff_job_cancelled(job);
}

bool job_may_continue(struct ff_job *job) {
  if (!job_is_over(job)) return true;
  if (job->end != JOB_RETURNED) job->has_skipped_call = true;
  else if (job->invocation) task_release(job, 0);
  else if (job_set_final_end(job, JOB_DELAYED)) job->delay_until = 1;
  return false;
}

/* ---- one step ---- */

const char *run_copy_string(const struct run *run, struct ff_str text) {
  char *copy = arena_zalloc(&run->job->steps->arena, text.len + 1);
  if (text.len) memcpy(copy, text.ptr, text.len);
  return copy;
}

/* Copies the step's state from the store, or from the call that just changed it. */
bool run_learn(struct run *run, const struct ff_step *step) {
  struct job_steps *s = run->job->steps;
  run->shown.tries = step->tries;
  run->is_child = step->child_execution_id.text[0];
  run->shown.done = step->state == FF_step_state_done;
  run->ended = step->state != FF_step_state_trying && step->state != FF_step_state_waiting;
  if (step->saved > s->saved) s->saved = step->saved;
  if (step->state == FF_step_state_failed) {
    run->shown.failure = run_copy_string(run, step->reason);
    s->failed = run;
  }
  if (!run->shown.done) return true;
  run->shown.result = step->result;
  if (!run->is_child && step->result_size == step->result.len) {
    run->shown.result.ptr = arena_copy(&s->arena, step->result.ptr, step->result.len);
    return true;
  }
  struct ff_read_step_args args = FF_ARGS(read_step);
  struct ff_read_step_result whole;
  struct ff_error error;
  args.execution_id = ff_text(run->job->task->execution_id.text);
  args.name = run->name;
  args.key = run->key;
  if (try_read_step(run->job, &args, &whole, &error) != FF_OK) {
    job_give_up(run->job, &error);
    return run->shown.done = false;
  }
  run->shown.result = whole.step.result;
  run->shown.result.ptr = arena_copy(&s->arena, whole.step.result.ptr, whole.step.result.len);
  ff_clear(&whole);
  return true;
}

struct job_steps *job_steps_of(struct ff_job *job) {
  if (job->steps) return job->steps;
  struct job_steps *s = heap_zalloc(sizeof *s);
  arena_init(&s->arena);
  job->steps = s;
  if (!job->invocation) kept_begin(job);
  return s;
}

/* Finds the hash table slot for this name and key, which are unique within an invocation. */
static struct run **place_of(struct job_steps *s, struct ff_str name, struct ff_str key) {
  uint64_t hash = hash_fnv1a64(name.ptr, name.len) ^ hash_mix64(hash_fnv1a64(key.ptr, key.len));
  struct run **at = &s->buckets[hash % RUN_BUCKETS];
  while (*at && !(text_equal((*at)->name, name) && text_equal((*at)->key, key)))
    at = &(*at)->beside;
  return at;
}

/* Everything that save_step would reject must be found here, before the step has its effect. */
static enum ff_rc check_and_restore(struct run *run, struct ff_error *e) {
  const struct ff_step *stored = NULL;
  if (!run->name.len) return error_field(e, FF_CODE_invalid_input, "name", "must not be empty");
  TRY(text_check(run->name, "name", FF_STEP_NAME_MAX, e));
  TRY(text_check(run->key, "key", FF_STEP_KEY_MAX, e));
  if (run->job->invocation) return task_restore_step(run, e);
  TRY(kept_find(run->job, run->name, run->key, &stored, e));
  if (!stored) return kept_count_new(run->job, e);
  (void)run_learn(run, stored);
  return FF_OK;
}

static struct run *begin(struct ff_job *job, struct ff_str name, struct ff_str key,
                         enum ff_step_kind kind) {
  struct job_steps *s = job_steps_of(job);
  struct run *run = arena_alloc(&s->arena, sizeof *run);
  struct ff_error error;
  *run = (struct run){
      .job = job, .next = s->runs, .kind = kind, .given_name = name.ptr, .given_key = key.ptr};
  run->name = arena_text(&s->arena, name);
  run->key = arena_text(&s->arena, key);
  if (job->invocation) effect_key_make(task_idempotency_prefix(run), name, key, run->effect_key);
  else ff_step_effect_key(job->task->execution_id.text, s->generation, name, key, run->effect_key);
  run->shown.effect_key = run->effect_key;
  s->runs = run;
  struct run **place = place_of(s, name, key);
  if (*place) {
    ff_job_fail(job, FF_failure_class_permanent, "step",
                "step \"" TEXT_FMT
                "\" was started twice in one invocation; give each call its own name or key",
                TEXT_ARG(name));
    job->is_end_final = true;
  } else {
    *place = run;
  }
  if (check_and_restore(run, &error) != FF_OK) job_give_up(job, &error);
  if (!run->ended && job->end != JOB_RETURNED && !job->is_end_final && !job->has_skipped_call)
    runtime_log(job->runtime, FF_LOG_WARN,
                "%s: step \"" TEXT_FMT
                "\" was skipped, because the handler had already ended the attempt; call "
                "ff_job_fail, ff_job_cancel and ff_job_delay after the last step",
                job->task->execution_id.text, TEXT_ARG(name));
  return run;
}

/* Whether a call refers to the step that its variable already holds. If the caller has overwritten the buffer of the
 * name or the key, that can have happened either in the step's loop or after a `break`, so the run fails. */
static bool continues_step(const struct run *run, struct ff_str name, struct ff_str key,
                           enum ff_step_kind kind) {
  struct ff_job *job = run->job;
  bool has_same_name = text_equal(run->name, name);
  bool is_same = has_same_name && text_equal(run->key, key);
  if (!run->is_in_loop)
    return is_same && !job->invocation; /* a task gets the error for a repeated key */
  if (kind != FF_step_kind_step) return false;
  if (is_same) return true;
  if (has_same_name ? key.ptr != run->given_key : name.ptr != run->given_name) return false;
  struct ff_error error;
  (void)error_field(&error, FF_CODE_invalid_input, "key",
                    "the name or key of step \"" TEXT_FMT
                    "\" changed before ff_job_step returned false; don't overwrite it in the "
                    "step's loop, and set the step's variable to NULL after `break` or `if`",
                    TEXT_ARG(run->name));
  job_reject_step(job, &error);
  return true;
}

struct run *run_select(struct ff_job *job, struct ff_str name, struct ff_str key,
                       enum ff_step_kind kind, struct ff_step_run **step) {
  struct run *run = step ? (struct run *)(void *)*step : NULL;
  if (!name.ptr) name = TEXT_LIT("");
  if (!key.ptr) key = TEXT_LIT("");
  if (!run || !continues_step(run, name, key, kind)) run = begin(job, name, key, kind);
  else if (job->invocation && job->commands.running == run) /* the loop would otherwise spin */
    ff_step_fail(&run->shown, NULL, "the step's loop called neither ff_step_save nor ff_step_fail");
  if (step) {
    *step = &run->shown;
  } else if (kind == FF_step_kind_step) {
    struct ff_error error;
    (void)error_field(&error, FF_CODE_invalid_input, "step", "the argument `step` is NULL");
    job_reject_step(job, &error);
  }
  return run;
}

bool run_may_start(struct run *run) {
  struct ff_error error;
  if (run->ended || !job_may_continue(run->job)) return false;
  if (run->job->steps->task.unsaved_calls.first && task_save_calls(run->job, &error) != FF_OK) {
    task_abort(run->job, &error);
    return false;
  }
  run->behind = run->job->steps->saved;
  run->began_us = clock_monotonic_us();
  return true;
}

bool ff_job_step(struct ff_job *job, const char *name, const char *key, struct ff_step_run **step) {
  struct run *run = run_select(job, ff_text(name), ff_text(key), FF_step_kind_step, step);
  /* An ending in the loop's body skips no step, so a later ff_job_result can still replace it. */
  bool has_ended_in_loop = run->is_in_loop && job->end != JOB_RETURNED;
  run->is_in_loop =
      !has_ended_in_loop && run_may_start(run) && (!job->invocation || task_begin_attempt(run));
  return run->is_in_loop;
}

uint64_t run_took_ms(const struct run *run) {
  return (uint64_t)(clock_monotonic_us() - run->began_us) / 1000;
}

static void save_step(struct run *run, struct ff_bytes result) {
  struct ff_save_step_args args = FF_ARGS(save_step);
  struct ff_save_step_result saved;
  struct ff_error error;
  args.handle = run->job->task->handle;
  args.name = run->name;
  args.key = run->key;
  args.result = result;
  args.behind = run->behind;
  args.took_ms = run_took_ms(run);
  if (try_save_step(run->job, &args, &saved, &error) != FF_OK) {
    job_give_up(run->job, &error);
    return;
  }
  (void)run_learn(run, &saved.step);
  job_hear_cancel(run->job, saved.cancel_asked);
  ff_clear(&saved);
}

/* The effect has happened, so its result is saved even after the drain of a shutdown is over. */
void ff_step_save(struct ff_step_run *step, struct ff_bytes result) {
  struct run *run = (struct run *)(void *)step;
  struct ff_job *job = run->job;
  if (run->ended || job->end != JOB_RETURNED) return;
  if (job->invocation) task_save_step(run, result);
  else if (!atomic_load(&job->lost)) save_step(run, result);
}

static int64_t read_store_time_ms(const struct ff_job *job) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result;
  if (ff_server_time_ms(job->runtime->engine, &args, &result, NULL) != FF_OK) return 0;
  int64_t now_ms = result.now_ms;
  ff_clear(&result);
  return now_ms;
}

/* Only a memory store can have a test clock, which doesn't move while a handler executes. */
static bool has_test_clock(const struct ff_job *job) {
  if (job->task->handle.backend != FF_backend_memory) return false;
  int64_t before_ms = read_store_time_ms(job);
  runtime_pause(CLOCK_PROBE_MS);
  return before_ms && read_store_time_ms(job) == before_ms;
}

/* Under a test clock, the backoff is skipped. Suspending instead would block tests that never advance the clock. */
static void sit_out(const struct ff_job *job, uint64_t pause_ms) {
  int64_t until_us = clock_monotonic_us() + (int64_t)pause_ms * 1000;
  if (pause_ms > CLOCK_PROBE_MS && has_test_clock(job)) return;
  for (int64_t left; !ff_job_cancelled(job) && (left = until_us - clock_monotonic_us()) > 0;)
    runtime_pause(left / 1000 < SLICE_MS ? left / 1000 + 1 : SLICE_MS);
}

void ff_step_fail(struct ff_step_run *step, const char *category, const char *format, ...) {
  struct run *run = (struct run *)(void *)step;
  struct ff_fail_step_args args = FF_ARGS(fail_step);
  struct ff_fail_step_result failed;
  struct ff_error error;
  char reason[4200];
  if (run->ended || run->job->end != JOB_RETURNED || !job_may_continue(run->job)) return;
  va_list values;
  va_start(values, format);
  vsnprintf(reason, sizeof reason, format, values);
  va_end(values);
  text_make_utf8(reason);
  args.handle = run->job->task->handle;
  args.name = run->name;
  args.key = run->key;
  args.reason = ff_text(reason);
  args.category = ff_text(category ? category : "transient");
  if (run->job->invocation) {
    task_fail_step(run, args.category, args.reason);
    return;
  }
  args.tries = run->shown.tries + 1;
  args.behind = run->behind;
  args.took_ms = run_took_ms(run);
  if (try_fail_step(run->job, &args, &failed, &error) != FF_OK) {
    job_give_up(run->job, &error);
    return;
  }
  (void)run_learn(run, &failed.step);
  job_hear_cancel(run->job, failed.cancel_asked);
  if (failed.outcome == FF_outcome_delayed) job_let_go(run->job);
  if (failed.outcome == FF_outcome_retry_scheduled) sit_out(run->job, failed.pause_ms);
  ff_clear(&failed);
}

/* ---- cancellation requests ---- */

void job_hear_cancel(struct ff_job *job, struct ff_str reason) {
  char *none = NULL;
  if (!text_nonempty(reason) || atomic_load(&job->cancel_asked)) return;
  char *copy = heap_alloc(reason.len + 1);
  memcpy(copy, reason.ptr, reason.len);
  copy[reason.len] = '\0';
  if (!atomic_compare_exchange_strong(&job->cancel_asked, &none, copy)) free(copy);
}

const char *ff_job_cancel_asked(struct ff_job *job) { return atomic_load(&job->cancel_asked); }

/* ---- the end of an invocation ---- */

/* The operation wait_children ignores the children of ff_job_start. */
static void join_started_children(struct ff_job *job) {
  const struct run *run = job->steps->runs;
  while (run && (!run->is_child || run->ended)) run = run->next;
  if (!run) return;
  job->end = JOB_RETURNED;
  if (ff_job_join(job, 0)) job->end = JOB_CHILDREN;
}

static bool may_have_returned_early(const struct ff_job *job) {
  return atomic_load(&job->commands.saw_cancelled) ||
         (job->cancel_fd >= 0 && ff_job_cancelled(job));
}

static void end_task_steps(struct ff_job *job, int code) {
  const struct job_steps *s = job->steps;
  struct ff_error ignored; /* the calls then repeat, as they do after a crash */
  task_check_unfinished_work(job, code);
  /* Another attempt would find the same timeout. */
  if (code && job->end == JOB_RETURNED && s->runs && s->runs->has_timed_out)
    task_fail_for_timeout(s->runs);
  bool may_replay = job->end == JOB_RETURNED ? code != 0 : job->end != JOB_SUSPENDED;
  if (may_replay && s->count) (void)!task_save_calls(job, &ignored);
}

void job_end_steps(struct ff_job *job, int code) {
  if (job->invocation && may_have_returned_early(job)) task_release(job, 0);
  const char *asked = ff_job_cancel_asked(job);
  if (code != 0 && asked && job->end == JOB_RETURNED) ff_job_cancel(job, asked);
  if (code == 0 && !asked && !job_is_over(job) && !job->invocation) kept_report_unused(job);
  const struct job_steps *s = job->steps;
  if (s && job->end == JOB_CHILDREN) join_started_children(job);
  if (s && job->invocation) end_task_steps(job, code);
  if (!s || code == 0 || !s->failed || job->end != JOB_RETURNED) return;
  if (job->invocation) task_fail_for_step(s->failed);
  else
    ff_job_fail(job, FF_failure_class_permanent, "step_failed", "step " TEXT_FMT ": %s",
                TEXT_ARG(s->failed->name), s->failed->shown.failure);
}

void job_free_steps(struct ff_job *job) {
  struct job_steps *s = job->steps;
  if (job->commands.running) task_set_running(job, NULL);
  task_history_free(&s->task.own);
  task_history_free(&s->task.failed_run);
  kept_end(s);
  arena_fini(&s->arena);
  free(s);
  job->steps = NULL;
}
