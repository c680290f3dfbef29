/*
 * The steps of a handler (runtime.h). Steps that an earlier invocation completed are skipped.
 */
#include "worker/step.h"

#include <stdlib.h>

enum { SLICE_MS = 50 };

/* ---- store calls ---- */

TRY_CALL(read_step)
TRY_CALL(save_step)
TRY_CALL(fail_step)

void job_give_up(struct ff_job *job, const struct ff_error *error) {
  char why[512];
  ff_error_format(error, why, sizeof why);
  runtime_log(job->runtime, FF_LOG_WARN, "%s: step call failed: %s", job->task->execution_id.text,
              why);
  if (error->rc == FF_VALIDATION && error->code != FF_CODE_unauthorized)
    ff_job_fail(job, FF_failure_class_permanent, "step", "step rejected: %s", why);
  else atomic_store(&job->lost, true);
}

/* ---- one step ---- */

static const char *text_in(struct arena *arena, struct ff_str text) {
  char *copy = arena_alloc(arena, text.len + 1);
  memcpy(copy, text.ptr, text.len);
  copy[text.len] = '\0';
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
    run->shown.failure = text_in(&s->arena, step->reason);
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
  kept_begin(job);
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
static enum ff_rc check_and_find(struct run *run, const struct ff_step **stored,
                                 struct ff_error *e) {
  if (!run->name.len) return error_field(e, FF_CODE_invalid_input, "name", "must not be empty");
  TRY(text_check(run->name, "name", FF_STEP_NAME_MAX, e));
  TRY(text_check(run->key, "key", FF_STEP_KEY_MAX, e));
  TRY(kept_find(run->job, run->name, run->key, stored, e));
  return *stored ? FF_OK : kept_count_new(run->job, e);
}

static struct run *begin(struct ff_job *job, struct ff_str name, struct ff_str key) {
  struct job_steps *s = job_steps_of(job);
  struct run *run = ARENA_NEW(&s->arena, struct run);
  const struct ff_step *stored = NULL;
  struct ff_error error;
  *run = (struct run){.job = job, .next = s->runs};
  run->name = arena_text(&s->arena, name);
  run->key = arena_text(&s->arena, key.ptr ? key : TEXT_LIT(""));
  effect_key_make(job->task->execution_id.text, s->generation, run->name, run->key,
                  run->effect_key);
  run->shown.effect_key = run->effect_key;
  struct run **place = place_of(s, run->name, run->key);
  if (*place)
    ff_job_fail(job, FF_failure_class_permanent, "step",
                "step \"" TEXT_FMT
                "\" was started twice in one invocation; give each call its own key",
                TEXT_ARG(name));
  else *place = run;
  s->runs = run;
  if (check_and_find(run, &stored, &error) != FF_OK) job_give_up(job, &error);
  if (stored) (void)run_learn(run, stored);
  return run;
}

bool job_is_over(const struct ff_job *job) {
  return job->end != JOB_RETURNED || ff_job_cancelled(job);
}

bool run_begin(struct ff_job *job, struct ff_str name, struct ff_str key,
               struct ff_step_run **step) {
  if (!*step) *step = &begin(job, name, key)->shown;
  struct run *run = (struct run *)(void *)*step;
  if (run->ended || job_is_over(job)) return false;
  run->behind = job->steps->saved;
  run->began_us = clock_monotonic_us();
  return true;
}

bool ff_job_step(struct ff_job *job, const char *name, const char *key, struct ff_step_run **step) {
  return run_begin(job, ff_text(name ? name : ""), ff_text(key ? key : ""), step);
}

static uint64_t took_ms(const struct run *run) {
  return (uint64_t)(clock_monotonic_us() - run->began_us) / 1000;
}

void ff_step_save(struct ff_step_run *step, struct ff_bytes result) {
  struct run *run = (struct run *)(void *)step;
  struct ff_save_step_args args = FF_ARGS(save_step);
  struct ff_save_step_result saved;
  struct ff_error error;
  if (!run->ended && atomic_load(&run->job->runtime->given_up))
    runtime_log(run->job->runtime, FF_LOG_WARN,
                "%s: step \"" TEXT_FMT
                "\" outlasted the shutdown and can run again; use its "
                "effect_key, or a longer drain_ms",
                run->job->task->execution_id.text, TEXT_ARG(run->name));
  if (run->ended || job_is_over(run->job)) return;
  args.handle = run->job->task->handle;
  args.name = run->name;
  args.key = run->key;
  args.result = result;
  args.behind = run->behind;
  args.took_ms = took_ms(run);
  if (try_save_step(run->job, &args, &saved, &error) != FF_OK) {
    job_give_up(run->job, &error);
    return;
  }
  (void)run_learn(run, &saved.step);
  job_hear_cancel(run->job, saved.cancel_asked);
  ff_clear(&saved);
}

static void sit_out(const struct ff_job *job, uint64_t pause_ms) {
  int64_t until_us = clock_monotonic_us() + (int64_t)pause_ms * 1000;
  for (int64_t left; !ff_job_cancelled(job) && (left = until_us - clock_monotonic_us()) > 0;)
    runtime_pause(left / 1000 < SLICE_MS ? left / 1000 + 1 : SLICE_MS);
}

void ff_step_fail(struct ff_step_run *step, const char *category, const char *format, ...) {
  struct run *run = (struct run *)(void *)step;
  struct ff_fail_step_args args = FF_ARGS(fail_step);
  struct ff_fail_step_result failed;
  struct ff_error error;
  char reason[4200];
  if (run->ended || job_is_over(run->job)) return;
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
  args.tries = run->shown.tries + 1;
  args.behind = run->behind;
  args.took_ms = took_ms(run);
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

void job_end_steps(struct ff_job *job, int code) {
  const char *asked = ff_job_cancel_asked(job);
  if (code != 0 && asked && job->end == JOB_RETURNED) ff_job_cancel(job, asked);
  if (code == 0 && !asked && !job_is_over(job)) kept_report_unused(job);
  struct job_steps *s = job->steps;
  if (!s) return;
  if (code != 0 && s->failed && job->end == JOB_RETURNED)
    ff_job_fail(job, FF_failure_class_permanent, "step_failed", "step " TEXT_FMT ": %s",
                TEXT_ARG(s->failed->name), s->failed->shown.failure);
  kept_end(s);
  arena_fini(&s->arena);
  free(s);
  job->steps = NULL;
}
