/*
 * One thread of a runtime: finds a task, runs its handler, reports, goes on.
 *
 * Of the idle threads one waits for work in the engine and the others for their turn: a new execution
 * wakes one thread. What a handler says of its end is kept here until it has returned.
 */
#include "worker/task/task.h"

#include "base/metrics.h"
#include "base/os/wakeup.h"

enum { IDLE_WAIT_MS = 500 };
enum { STRANGE_MS = 100, STRANGE_CLAIMS = 8 }; /* work of kinds without a handler waits 0.2 to 26 s */
#define STRANGE_TOLD_US 60000000

/* ---- finding work ---- */

static bool take_turn(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  pthread_mutex_lock(&r->lock);
  while ((r->looking || apart_from(r, job)) && !r->over) apart_wait(r, &r->turn);
  bool mine = !r->over;
  if (mine) r->looking = true;
  pthread_mutex_unlock(&r->lock);
  return mine;
}

static void note_full(const struct ff_runtime *r) {
  if (r->busy == r->options.max_concurrent) /* nobody is left to claim: M-8 */
    metric_add(METRIC_worker_at_capacity, 0, 0, 1);
}

/* Who looks next must know of the task: with nothing under way it would wait for longer. */
static void give_turn(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  pthread_mutex_lock(&r->lock);
  if (job->task) {
    r->busy++;
    note_full(r);
  }
  r->looking = false;
  apart_claimed(job);
  pthread_cond_signal(&r->turn);
  pthread_mutex_unlock(&r->lock);
}

/* While no handler is at work nothing here can make the end come soon. */
static uint64_t claim_wait_ms(const struct ff_runtime *r) {
  uint32_t wait_ms = r->options.claim_wait_ms;
  return wait_ms < IDLE_WAIT_MS && !r->busy ? IDLE_WAIT_MS : wait_ms;
}

/* A claim counts for at most its wait, because any further time may have been an outage. */
static void count_idle_time(struct ff_runtime *r, bool is_idle, int64_t since_us,
                            uint64_t wait_ms) {
  uint64_t waited_us = (uint64_t)(clock_boot_us() - since_us);
  if (waited_us > wait_ms * 1000) waited_us = wait_ms * 1000;
  r->idle_us = is_idle ? r->idle_us + waited_us : 0;
  if (r->idle_us / 1000 >= r->options.exit_when_idle_ms) ff_runtime_stop(r, UINT32_MAX);
}

static void claim(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  const struct ff_runtime_options *o = &r->options;
  uint64_t wait_ms = claim_wait_ms(r);
  job_next_request(job);
  bool was_idle = !r->busy;
  int64_t begun_us = 0; /* when the store did not answer for the first time */
  for (int64_t pause = 50;; pause = pause < PAUSE_MAX_MS / 2 ? 2 * pause : PAUSE_MAX_MS) {
    struct ff_error error;
    int64_t since_us = clock_boot_us();
    api_waits_until(&r->stop);
    enum ff_rc rc = task_claim(job, wait_ms, &error);
    api_waits_until(NULL);
    if (rc == FF_OK) {
      job_hold(job, since_us);
      if (o->exit_when_idle_ms) count_idle_time(r, was_idle && !job->task, since_us, wait_ms);
      return;
    }
    if (!begun_us) begun_us = clock_monotonic_us();
    if (!job_error_passes(&error) || runtime_is_out_of_patience(r, begun_us)) {
      runtime_fail(r, &error);
      return;
    }
    if (pause == 50 && !atomic_load(&r->stop))
      runtime_log(r, FF_LOG_ERROR, "could not claim a run, retrying: %s: %s",
                  ff_code_name(error.code), error.detail);
    runtime_pause_after(&error, pause);
    if (runtime_is_over(r)) return;
  }
}

/* ---- running the handler ---- */

static const struct handler *handler_of(const struct ff_runtime *r, struct ff_str kind) {
  const struct handler *other = NULL;
  for (uint32_t i = 0; i < r->handler_count; i++) {
    if (!r->handlers[i].kind) other = &r->handlers[i];
    else if (text_equal_c(kind, r->handlers[i].kind)) return &r->handlers[i];
  }
  return other;
}

static void begin(struct ff_job *job) {
  job->end = JOB_RETURNED;
  job->is_end_final = job->has_skipped_call = false;
  job->has_result = false;
  job->on_end = NULL;
  buffer_clear(&job->text);
}

/* Work for others: given back as the same attempt, without using up a retry. The pause leaves it to them. It is short
 * at first and grows with each claim of the execution, so that work which nobody can do costs little. */
static void leave_to_others(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  const struct ff_task *task = job->task;
  uint64_t claims = task->lease_epoch < STRANGE_CLAIMS ? task->lease_epoch : STRANGE_CLAIMS;
  int64_t now_us = clock_monotonic_us(), told_us = atomic_load(&r->strange_told_us);
  if (!told_us || now_us - told_us > STRANGE_TOLD_US) {
    atomic_store(&r->strange_told_us, now_us);
    runtime_log(r, FF_LOG_WARN,
                "%s: this worker has no handler for task \"" TEXT_FMT
                "\"; leaving the run for other workers",
                task->execution_id.text, TEXT_ARG(task->execution_kind));
  }
  task_release(job, STRANGE_MS << claims);
}

static void run_handler(struct ff_job *job) {
  const struct handler *handler = handler_of(job->runtime, job->task->execution_kind);
  begin(job);
  if (!handler) {
    leave_to_others(job);
    return;
  }
  if (!task_begin_invocation(job)) return;
  atomic_store(&job->at_work, true);
  if (job_has_definition(job)) task_set_current_job(job);
  int code = handler->fn(job, handler->user);
  task_set_current_job(NULL);
  atomic_store(&job->at_work, false);
  job_end_steps(job, code);
  if (code != 0 && job->end == JOB_RETURNED)
    ff_job_fail(job, FF_failure_class_transient, "handler_error", "the handler returned %d", code);
}

void *job_main(void *user) {
  struct ff_job *job = user;
  struct ff_runtime *r = job->runtime;
  for (;;) {
    if (!job->task) {
      if (!take_turn(job)) break;
      claim(job);
      give_turn(job);
      if (!job->task) job_drop(job);
    }
    if (!job->task) continue;
    if (atomic_load(&r->given_up)) { /* claimed when time was over: at once for others */
      begin(job);
      task_release(job, 0);
      job_report(job);
    } else {
      apart_begin(job);
      run_handler(job);
      job_report(job);
      apart_end(job);
    }
    (void)ff_trace_set(NULL, NULL); /* what the handler set was for its job */
    if (job->task) note_full(r); /* the next one, which came with the answer */
    else r->busy--;
  }
  pthread_mutex_lock(&r->lock);
  bool last = --r->at_work == 0;
  pthread_mutex_unlock(&r->lock);
  if (last) park_wake(&r->wake, 1);
  return NULL;
}

/* ---- what handlers call ---- */

const struct ff_task *ff_job_task(const struct ff_job *job) { return job->task; }
struct ff_engine *ff_job_engine(const struct ff_job *job) { return job->runtime->engine; }
bool ff_job_cancelled(const struct ff_job *job) {
  if (!atomic_load(&job->lost) && !atomic_load(&job->runtime->given_up)) return false;
  atomic_store(&job->runtime->jobs[job->index].commands.saw_cancelled, true);
  return true;
}

int ff_job_cancel_fd(struct ff_job *job) {
  pthread_mutex_lock(&job->runtime->lock);
  if (job->cancel_fd < 0 && (job->cancel_fd = os_wakeup_open()) >= 0 && ff_job_cancelled(job))
    os_wakeup_signal(job->cancel_fd);
  int fd = job->cancel_fd;
  pthread_mutex_unlock(&job->runtime->lock);
  return fd;
}

enum ff_rc ff_job_progress(struct ff_job *job, uint32_t percent, const char *message,
                           struct ff_error *error) {
  struct ff_progress_args args = FF_ARGS(progress);
  struct ff_progress_result result;
  args.handle = job->task->handle;
  args.has_percent = true;
  args.percent = percent < 100 ? percent : 100;
  args.message = ff_text(message);
  if (task_is_outside_steps(job) && job->steps && job->steps->task.own.count)
    return task_report_progress(job, &args, error);
  TRY(ff_progress(job->runtime->engine, &args, &result, error));
  ff_clear(&result);
  return FF_OK;
}

static bool set_end(struct ff_job *job, enum job_end end) {
  if (job->is_end_final || (end == JOB_RETURNED && job->has_skipped_call)) return false;
  job->end = end;
  job->has_result = false;
  buffer_clear(&job->text);
  return true;
}

bool job_set_final_end(struct ff_job *job, enum job_end end) {
  bool is_set = set_end(job, end);
  job->is_end_final = true;
  return is_set;
}

void job_let_go(struct ff_job *job) {
  job->is_end_final = false; /* no other ending can be reported without the lease */
  job_set_final_end(job, JOB_SUSPENDED);
  pthread_mutex_lock(&job->runtime->lock);
  job->held = false;
  pthread_mutex_unlock(&job->runtime->lock);
}

void ff_job_released(struct ff_job *job) { job_let_go(job); }

void ff_job_result_as(struct ff_job *job, struct ff_bytes result, const char *encoding) {
  if (!set_end(job, JOB_RETURNED)) return;
  job->has_result = result.ptr != NULL;
  buffer_append(&job->text, result.ptr, result.len);
  job->encoding[0] = '\0';
  if (encoding) snprintf(job->encoding, sizeof job->encoding, "%s", encoding);
}

void ff_job_result(struct ff_job *job, struct ff_bytes result) {
  ff_job_result_as(job, result, NULL);
}

void ff_job_on_end(struct ff_job *job, ff_job_end_fn end, void *user) {
  job->on_end = end;
  job->on_end_user = user;
}

/* A reason comes from anywhere, and may be cut short here, but not by a NUL. One that is no UTF-8 would be
 * refused, and the task would not end. */
void ff_job_fail(struct ff_job *job, enum ff_failure_class class_, const char *category,
                 const char *format, ...) {
  char why[4200];
  if (!set_end(job, JOB_FAILED)) return;
  va_list args;
  va_start(args, format);
  int len = vsnprintf(why, sizeof why, format, args);
  va_end(args);
  for (int i = 0; i < len && i < (int)sizeof why - 1; i++)
    if (!why[i]) why[i] = '?';
  text_make_utf8(why);
  buffer_append_c(&job->text, why);
  job->failure_class = (uint8_t)class_;
  snprintf(job->category_text, sizeof job->category_text, "%s", category ? category : "");
  text_make_utf8(job->category_text);
  job->category = category ? ff_text(job->category_text) : (struct ff_str){NULL, 0};
}

void ff_job_delay(struct ff_job *job, int64_t until_ms) {
  if (set_end(job, JOB_DELAYED)) job->delay_until = until_ms;
}

void ff_job_wait_children(struct ff_job *job) { set_end(job, JOB_CHILDREN); }

void ff_job_cancel(struct ff_job *job, const char *reason) {
  if (!set_end(job, JOB_CANCELLED)) return;
  buffer_append_c(&job->text, reason ? reason : "");
  text_make_utf8(job->text.ptr);
}

/* New ids live in the arena, as do the waitpoints that got one. */
static void mint_ids(struct ff_suspend_args *args, struct arena *arena) {
  size_t count = args->waitpoints.count;
  if (!text_nonempty(args->suspension_id)) {
    struct ff_id *id = ARENA_NEW(arena, struct ff_id);
    ff_new_uuid(id);
    args->suspension_id = ff_text(id->text);
  }
  if (!args->waitpoints.items) return;
  struct ff_waitpoint_binding *items =
      arena_copy(arena, args->waitpoints.items, count * sizeof *items);
  for (size_t i = 0; i < count; i++) {
    if (items[i].pending || text_nonempty(items[i].waitpoint_id)) continue;
    struct ff_id *id = ARENA_NEW(arena, struct ff_id);
    ff_new_uuid(id);
    items[i].waitpoint_id = ff_text(id->text);
  }
  args->waitpoints.items = items;
}

/* The same ids and a key make a repeat the same suspension. */
static enum ff_rc suspend(struct ff_job *job, struct ff_suspend_args *args,
                          struct ff_suspend_result *answer, struct ff_error *error) {
  struct ff_error problem;
  if (!text_nonempty(args->idempotency_key)) args->idempotency_key = args->suspension_id;
  for (int64_t pause = 50;; pause = pause < 500 ? 2 * pause : PAUSE_MAX_MS) {
    enum ff_rc rc = ff_suspend(job->runtime->engine, args, answer, &problem);
    if (rc == FF_OK) return FF_OK;
    if (error) *error = problem;
    if (!job_error_passes(&problem) || ff_job_cancelled(job)) return rc;
    runtime_pause_after(&problem, pause);
  }
}

enum ff_rc ff_job_suspend(struct ff_job *job, const struct ff_suspend_args *args,
                          struct ff_suspend_result *result, struct ff_error *error) {
  struct ff_suspend_args own = FF_ARGS(suspend);
  struct ff_suspend_result answer;
  if (result) memset(result, 0, sizeof *result);
  TRY(api_sized_copy(&own, sizeof own, args, (uint16_t)args->size, "args", error));
  own.size = FF_SIZES(suspend);
  own.handle = job->task->handle;
  struct arena arena;
  arena_init(&arena);
  mint_ids(&own, &arena);
  enum ff_rc rc = suspend(job, &own, &answer, error);
  arena_fini(&arena);
  if (rc) return rc;
  if (answer.outcome == FF_outcome_suspended) job_let_go(job);
  if (result)
    *result = answer;
  else
    ff_clear(&answer);
  return FF_OK;
}
