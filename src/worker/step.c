/*
 * The steps of a handler (runtime.h). Steps that an earlier invocation completed are skipped.
 */
#include "worker/task/task.h"

#include <stdlib.h>

/* ---- errors ---- */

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
  else task_release(job, 0);
  return false;
}

/* ---- one step ---- */

const char *run_copy_string(const struct run *run, struct ff_str text) {
  char *copy = arena_zalloc(&run->job->steps->arena, text.len + 1);
  if (text.len) memcpy(copy, text.ptr, text.len);
  return copy;
}

struct job_steps *job_steps_of(struct ff_job *job) {
  if (job->steps) return job->steps;
  struct job_steps *s = heap_zalloc(sizeof *s);
  arena_init(&s->arena);
  job->steps = s;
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
  if (!run->name.len) return error_field(e, FF_CODE_invalid_input, "name", "must not be empty");
  TRY(text_check(run->name, "name", FF_STEP_NAME_MAX, e));
  TRY(text_check(run->key, "key", FF_STEP_KEY_MAX, e));
  return task_restore_step(run, e);
}

enum ff_rc run_open(struct ff_job *job, struct ff_str name, struct ff_str key,
                    enum ff_step_kind kind, struct run **out, struct ff_error *error) {
  struct job_steps *s = job_steps_of(job);
  struct run *run = *out = arena_alloc(&s->arena, sizeof *run);
  *run = (struct run){
      .job = job, .next = s->runs, .kind = kind, .given_name = name.ptr, .given_key = key.ptr};
  run->name = arena_text(&s->arena, name);
  run->key = arena_text(&s->arena, key);
  effect_key_make(task_idempotency_prefix(run), name, key, run->effect_key);
  run->shown.effect_key = run->effect_key;
  s->runs = run;
  struct run **place = place_of(s, name, key);
  bool is_repeated = *place != NULL;
  if (!is_repeated) *place = run;
  TRY(check_and_restore(run, error));
  if (!is_repeated) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, "key",
                     "step \"" TEXT_FMT
                     "\" was started twice in one invocation; give each call its own name or key",
                     TEXT_ARG(name));
}

static struct run *begin(struct ff_job *job, struct ff_str name, struct ff_str key,
                         enum ff_step_kind kind) {
  struct run *run = NULL;
  struct ff_error error;
  if (run_open(job, name, key, kind, &run, &error) != FF_OK) job_reject_step(job, &error);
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
    return is_same && !job_has_definition(job); /* a task gets the error for a repeated key */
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
  else if (job->commands.running == run) /* the loop would otherwise spin */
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
  run->is_in_loop = !has_ended_in_loop && run_may_start(run) && task_begin_attempt(run);
  return run->is_in_loop;
}

uint64_t run_took_ms(const struct run *run) {
  return (uint64_t)(clock_monotonic_us() - run->began_us) / 1000;
}

/* The effect has happened, so its result is saved even after the drain of a shutdown is over. */
void ff_step_save(struct ff_step_run *step, struct ff_bytes result) {
  struct run *run = (struct run *)(void *)step;
  struct ff_job *job = run->job;
  struct ff_error error;
  if (run->ended || job->end != JOB_RETURNED) return;
  if (task_save_step(run, result, (struct ff_str){0}, &error) == FF_OK) task_set_running(job, NULL);
  else task_abort(job, &error);
}

void ff_step_fail(struct ff_step_run *step, const char *category, const char *format, ...) {
  struct run *run = (struct run *)(void *)step;
  char reason[4200];
  if (run->ended || run->job->end != JOB_RETURNED || !job_may_continue(run->job)) return;
  va_list values;
  va_start(values, format);
  vsnprintf(reason, sizeof reason, format, values);
  va_end(values);
  text_make_utf8(reason);
  task_fail_step(run, ff_text(category ? category : "transient"), ff_text(reason));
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
  if (job_has_definition(job) && may_have_returned_early(job)) task_release(job, 0);
  const char *asked = ff_job_cancel_asked(job);
  if (code != 0 && asked && job->end == JOB_RETURNED) ff_job_cancel(job, asked);
  const struct job_steps *s = job->steps;
  if (s && job->end == JOB_CHILDREN) join_started_children(job);
  if (s && job_has_definition(job)) end_task_steps(job, code);
  if (s && code != 0 && s->failed && job->end == JOB_RETURNED) task_fail_for_step(s->failed);
}

void job_free_steps(struct ff_job *job) {
  struct job_steps *s = job->steps;
  if (job->commands.running) task_set_running(job, NULL);
  task_history_free(&s->task.own);
  task_history_free(&s->task.failed_run);
  arena_fini(&s->arena);
  free(s);
  job->steps = NULL;
}
