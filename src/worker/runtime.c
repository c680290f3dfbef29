/*
 * Making, running and stopping a worker runtime.
 *
 * The thread that runs it keeps the leases and the registration alive, so that no handler, however
 * busy, costs a lease. It ends when it was told to, or when an error came that will not pass.
 */
#include "worker/task/task.h"

#include "base/os/wakeup.h"
#include "base/thread.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { CONCURRENT_MAX = 1024, LANES_MAX = 64, LEASE_MIN_MS = 100, LEASE_MAX_MS = 86400000 };
enum { CLAIM_WAIT_MS = 1000, CLAIM_WAIT_MAX_MS = 30000 };
#define LOOK_US 100000 /* between two questions about all leases */
enum { TOLD_MAX_MS = 5000 }; /* who is told to stop meanwhile does not wait for long */

void runtime_log(const struct ff_runtime *r, enum ff_log_level level, const char *format, ...) {
  char text[512];
  va_list args;
  va_start(args, format);
  vsnprintf(text, sizeof text, format, args);
  va_end(args);
  if (r->options.log) r->options.log(r->options.log_user, level, text);
  else if (level <= FF_LOG_WARN) fprintf(stderr, "flowfabric worker: %s\n", text);
}

bool runtime_is_over(struct ff_runtime *r) {
  pthread_mutex_lock(&r->lock);
  bool over = r->over;
  pthread_mutex_unlock(&r->lock);
  return over;
}

void runtime_pause(int64_t ms) {
  struct timespec span = {ms / 1000, ms % 1000 * 1000000};
  while (nanosleep(&span, &span) != 0 && errno == EINTR) {}
}

void runtime_pause_after(const struct ff_error *error, int64_t ms) {
  int64_t told = error->retry_after_ms < TOLD_MAX_MS ? error->retry_after_ms : TOLD_MAX_MS;
  runtime_pause(told > ms ? told : ms);
}

bool runtime_is_out_of_patience(const struct ff_runtime *r, int64_t since_us) {
  return r->options.patience_ms &&
         clock_monotonic_us() - since_us >= (int64_t)r->options.patience_ms * 1000;
}

void runtime_fail(struct ff_runtime *r, const struct ff_error *error) {
  pthread_mutex_lock(&r->lock);
  if (r->fatal.rc == FF_OK) r->fatal = *error;
  pthread_mutex_unlock(&r->lock);
  ff_runtime_stop(r, UINT32_MAX);
}

/* ---- making one ---- */

static enum ff_rc reject_queue_count(size_t count, struct ff_error *error) {
  return error_field(error, FF_CODE_invalid_input, "lane_ids",
                     "a worker needs 1 to %d queues, got %zu", LANES_MAX, count);
}

static enum ff_rc check_options(const struct ff_runtime_options *o, struct ff_error *error) {
  if (o->lane_ids.count > LANES_MAX) return reject_queue_count(o->lane_ids.count, error);
  if (o->max_concurrent > CONCURRENT_MAX)
    return error_field(error, FF_CODE_invalid_input, "max_concurrent", "must be at most %d, got %u",
                       CONCURRENT_MAX, o->max_concurrent);
  if (o->lease_ttl_ms && (o->lease_ttl_ms < LEASE_MIN_MS || o->lease_ttl_ms > LEASE_MAX_MS))
    return error_field(error, FF_CODE_invalid_input, "lease_ttl_ms",
                       "must be between %d and %d, got %llu", LEASE_MIN_MS, LEASE_MAX_MS,
                       (unsigned long long)o->lease_ttl_ms);
  if (o->claim_wait_ms > CLAIM_WAIT_MAX_MS)
    return error_field(error, FF_CODE_invalid_input, "claim_wait_ms", "must be at most %d, got %u",
                       CLAIM_WAIT_MAX_MS, o->claim_wait_ms);
  return FF_OK;
}

static struct ff_strs copy_texts(struct arena *arena, struct ff_strs from) {
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, from.count + 1);
  for (size_t i = 0; i < from.count; i++) items[i] = arena_text(arena, from.items[i]);
  return (struct ff_strs){items, from.count};
}

struct ff_strs runtime_copy_names(struct arena *arena, const char *const *names) {
  size_t count = 0;
  while (names && names[count]) count++;
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, count + 1);
  for (size_t i = 0; i < count; i++) items[i] = arena_text(arena, ff_text(names[i]));
  return (struct ff_strs){items, count};
}

static void own_options(struct ff_runtime *r) {
  struct ff_runtime_options *o = &r->options;
  o->lane_ids = copy_texts(&r->arena, o->lane_ids);
  o->capabilities = copy_texts(&r->arena, o->capabilities);
  o->kinds = copy_texts(&r->arena, o->kinds);
  o->namespace_ = arena_text(&r->arena, o->namespace_);
  if (!text_nonempty(o->worker_id)) o->worker_id = TEXT_LIT("worker");
  o->worker_id = arena_text(&r->arena, o->worker_id);
  if (text_nonempty(o->worker_instance_id))
    o->worker_instance_id = arena_text(&r->arena, o->worker_instance_id);
  else
    o->worker_instance_id = arena_printf(&r->arena, TEXT_FMT "-%016llx", TEXT_ARG(o->worker_id),
                                         (unsigned long long)random_u64());
  if (!o->max_concurrent) o->max_concurrent = 1;
  if (!o->lease_ttl_ms) o->lease_ttl_ms = 30000;
  if (!o->claim_wait_ms) o->claim_wait_ms = CLAIM_WAIT_MS;
}

static void make_jobs(struct ff_runtime *r) {
  r->jobs = ARENA_ARRAY(&r->arena, struct ff_job, r->options.max_concurrent);
  for (uint32_t i = 0; i < r->options.max_concurrent; i++) {
    struct ff_job *job = &r->jobs[i];
    job->runtime = r;
    job->index = i;
    job->cancel_fd = -1;
    buffer_init(&job->text);
  }
}

enum ff_rc ff_runtime_new(struct ff_engine *engine, const struct ff_runtime_options *options,
                          struct ff_runtime **out, struct ff_error *error) {
  struct ff_runtime_options full = FF_RUNTIME_OPTIONS_INIT;
  *out = NULL;
  if (options) TRY(api_sized_copy(&full, sizeof full, options, options->size, "options", error));
  TRY(check_options(&full, error));
  /* Otherwise each run would have its effects, fail to save its result, and be repeated. */
  TRY(api_check_worker_can_save(engine, error));
  struct ff_runtime *r = heap_zalloc(sizeof *r);
  r->engine = engine;
  r->options = full;
  arena_init(&r->arena);
  own_options(r);
  make_jobs(r);
  atomic_init(&r->drain_ms, UINT32_MAX);
  pthread_mutex_init(&r->lock, NULL);
  apart_init(r);
  *out = r;
  return FF_OK;
}

void ff_runtime_free(struct ff_runtime *r) {
  if (!r) return;
  for (uint32_t i = 0; i < r->handler_count; i++) free(r->handlers[i].kind);
  free(r->handlers);
  free(r->tasks.definitions);
  free(r->tasks.options);
  for (uint32_t i = 0; i < r->options.max_concurrent; i++) {
    buffer_fini(&r->jobs[i].text);
    free(atomic_load(&r->jobs[i].cancel_asked));
    os_wakeup_close(r->jobs[i].cancel_fd);
  }
  pthread_cond_destroy(&r->turn);
  pthread_cond_destroy(&r->apart.over);
  pthread_mutex_destroy(&r->lock);
  arena_fini(&r->arena);
  free(r);
}

void runtime_set_handler(struct ff_runtime *r, const char *kind, ff_handler_fn handler,
                         void *user) {
  struct handler *h = r->handlers, *end = h + r->handler_count;
  while (h < end && !(kind ? h->kind && strcmp(h->kind, kind) == 0 : !h->kind)) h++;
  if (h == end) {
    r->handlers = heap_realloc(r->handlers, (r->handler_count + 1) * sizeof *h);
    h = &r->handlers[r->handler_count++];
    h->kind = NULL;
    if (kind) {
      size_t size = strlen(kind) + 1;
      h->kind = heap_alloc(size);
      memcpy(h->kind, kind, size);
    }
  }
  h->fn = handler;
  h->user = user;
}

void ff_runtime_on(struct ff_runtime *r, const char *kind, ff_handler_fn handler, void *user) {
  r->has_plain_handlers = true;
  runtime_set_handler(r, kind, handler, user);
}

enum ff_rc runtime_reject_mixed_handlers(struct ff_error *error) {
  return error_field(error, FF_CODE_invalid_input, "runtime",
                     "cannot use both ff_runtime_task and ff_runtime_on on one runtime; create a "
                     "runtime for each");
}

static enum ff_rc assign_queues(struct ff_runtime *r, struct ff_error *error) {
  if (r->tasks.count && r->has_plain_handlers) return runtime_reject_mixed_handlers(error);
  if (r->tasks.count) task_choose_queues(r);
  struct ff_strs lanes = r->options.lane_ids;
  if (!lanes.count) return reject_queue_count(0, error);
  for (uint32_t i = 0; i < r->options.max_concurrent; i++) {
    struct ff_job *job = &r->jobs[i];
    job->lanes = ARENA_ARRAY(&r->arena, struct ff_str, lanes.count + 1);
    *job->lanes++ = TEXT_LIT("default"); /* for tasks.claims_default */
    for (size_t k = 0; k < lanes.count; k++) job->lanes[k] = lanes.items[(i + k) % lanes.count];
  }
  return FF_OK;
}

/* ---- the registry: who is there, for `ff workers` and for work that nobody could do ---- */

uint64_t runtime_liveness_ms(const struct ff_runtime *r) {
  uint64_t ms = r->options.lease_ttl_ms > 500 ? 2 * r->options.lease_ttl_ms : 1000;
  return ms < LEASE_MAX_MS ? ms : LEASE_MAX_MS;
}

static enum ff_rc announce(struct ff_runtime *r, struct ff_error *error) {
  if (r->tasks.count) return task_register(r, error);
  const struct ff_runtime_options *o = &r->options;
  struct ff_register_worker_args args = FF_ARGS(register_worker);
  struct ff_register_worker_result result;
  args.worker_id = o->worker_id;
  args.worker_instance_id = o->worker_instance_id;
  args.namespace_ = o->namespace_;
  args.lanes = o->lane_ids;
  args.capabilities = o->capabilities;
  args.liveness_ttl_ms = runtime_liveness_ms(r);
  TRY(ff_register_worker(r->engine, &args, &result, error));
  ff_clear(&result);
  return FF_OK;
}

/* An older server ignores the encodings in apply_commands and labels every value as JSON. A runtime with tasks needs
 * no check, because its registration names the protocol version. */
static enum ff_rc check_server_version(struct ff_runtime *r, struct ff_error *error) {
  struct ff_capabilities_args args = FF_ARGS(capabilities);
  struct ff_capabilities_result server;
  enum ff_rc rc = FF_OK;
  if (r->tasks.count || !r->engine->client) return FF_OK;
  TRY(ff_capabilities(r->engine, &args, &server, error));
  const char *version = arena_printf(&r->arena, TEXT_FMT, TEXT_ARG(server.version)).ptr;
  if (strncmp(version, "0.", 2) == 0 && strtoul(version + 2, NULL, 10) < 7)
    rc = error_set(error, FF_CODE_config,
                   "the server has version %s, but this worker needs 0.7.0 or later; upgrade the "
                   "server",
                   version);
  ff_clear(&server);
  return rc;
}

static void take_leave(struct ff_runtime *r) {
  struct ff_mark_worker_dead_args args = FF_ARGS(mark_worker_dead);
  struct ff_mark_worker_dead_result result;
  args.worker_instance_id = r->options.worker_instance_id;
  args.namespace_ = r->options.namespace_;
  args.reason = TEXT_LIT("stopped");
  if (ff_mark_worker_dead(r->engine, &args, &result, NULL) == FF_OK) ff_clear(&result);
}

/* ---- running ---- */

/* Answers how many threads there are. */
static uint32_t start_threads(struct ff_runtime *r, struct ff_error *error) {
  for (uint32_t i = 0; i < r->options.max_concurrent; i++) {
    pthread_mutex_lock(&r->lock);
    r->at_work++;
    pthread_mutex_unlock(&r->lock);
    int failed = thread_start(&r->jobs[i].thread, NULL, job_main, &r->jobs[i]);
    if (!failed) continue;
    pthread_mutex_lock(&r->lock);
    r->at_work--;
    pthread_mutex_unlock(&r->lock);
    error_set(error, FF_CODE_resource_exhausted, "could not start thread %u of %u: %s", i + 1,
              r->options.max_concurrent, strerror(failed));
    return i;
  }
  return r->options.max_concurrent;
}

static void begin_no_more(struct ff_runtime *r) {
  pthread_mutex_lock(&r->lock);
  r->over = true;
  pthread_cond_broadcast(&r->turn);
  pthread_cond_broadcast(&r->apart.over);
  pthread_mutex_unlock(&r->lock);
}

static bool all_ended(struct ff_runtime *r) {
  pthread_mutex_lock(&r->lock);
  bool ended = r->at_work == 0;
  pthread_mutex_unlock(&r->lock);
  return ended;
}

/* Renews the leases and the registration; answers in how many us to do it again: sooner when the store
 * did not answer. */
static int64_t keep_alive(struct ff_runtime *r, bool stopping) {
  int64_t ttl_us = (int64_t)r->options.lease_ttl_ms * 1000;
  struct ff_error error;
  if (!runtime_renew(r, RENEW)) return ttl_us / 20;
  if (r->tasks.count) r->tasks.is_heartbeat_due = true;
  else if (!stopping && announce(r, &error))
    runtime_log(r, FF_LOG_WARN, "could not register the worker: %s", ff_code_name(error.code));
  return ttl_us / 3;
}

static void give_up(struct ff_runtime *r) {
  atomic_store(&r->given_up, true);
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < r->options.max_concurrent; i++) job_tell_cancelled(&r->jobs[i]);
  pthread_mutex_unlock(&r->lock);
}

/* Asks for leases that may be over. Answers when to do it again. */
static int64_t look(struct ff_runtime *r, int64_t *looked_us) {
  int64_t now = clock_boot_us();
  if (atomic_load(&r->look) && now - *looked_us < LOOK_US) return *looked_us + LOOK_US;
  bool all = atomic_exchange(&r->look, false);
  if (all) *looked_us = now;
  if (r->busy) (void)runtime_renew(r, all ? ASK_ALL : ASK_OLD);
  return clock_boot_us() + CHECK_US;
}

/* Until every thread has ended: renews, hears that it is to stop, and lets leases run out when handlers
 * have had their time. */
static void watch(struct ff_runtime *r) {
  int64_t now = clock_boot_us(), stopped_at = 0, looked_us = 0;
  int64_t round_at = now + (int64_t)r->options.lease_ttl_ms * 1000 / 3;
  for (; !all_ended(r); now = clock_boot_us()) {
    int64_t end = INT64_MAX;
    if (atomic_load(&r->stop)) {
      uint32_t drain_ms = atomic_load(&r->drain_ms);
      if (!stopped_at) begin_no_more(r);
      if (!stopped_at) stopped_at = now;
      if (drain_ms != UINT32_MAX) end = stopped_at + (int64_t)drain_ms * 1000;
      int64_t step_grace_us = (int64_t)atomic_load(&r->tasks.step_grace_ms) * 1000;
      bool is_shorter = step_grace_us && stopped_at + step_grace_us < end;
      atomic_store(&r->tasks.drain_ends_us, is_shorter ? stopped_at + step_grace_us : end);
    }
    if (now >= end) {
      if (!atomic_load(&r->given_up)) give_up(r);
      round_at = end = now + 3600000000; /* the last thread to end wakes us */
    }
    if (now >= round_at) round_at = clock_boot_us() + keep_alive(r, stopped_at != 0);
    int64_t check_at = look(r, &looked_us), next = round_at < end ? round_at : end;
    int64_t heartbeat_at = task_send_heartbeat(r);
    if (heartbeat_at < next) next = heartbeat_at;
    int64_t left_us = (check_at < next ? check_at : next) - clock_boot_us();
    (void)park_wait(&r->wake, left_us > 0 ? left_us : 0);
  }
}

static enum ff_rc run(struct ff_runtime *r, struct ff_error *error) {
  struct ff_error problem;
  int64_t begun_us = clock_monotonic_us();
  INVARIANT(r->at_work == 0 && !r->over); /* once per runtime */
  TRY(assign_queues(r, error));
  for (int64_t pause = 50; check_server_version(r, &problem) || announce(r, &problem);
       pause = pause < 500 ? 2 * pause : 1000) {
    if (!job_error_passes(&problem) || runtime_is_out_of_patience(r, begun_us)) {
      if (error) *error = problem;
      return problem.rc;
    }
    if (atomic_load(&r->stop)) return FF_OK;
    if (pause == 50) /* only the first failure */
      runtime_log(r, FF_LOG_WARN, "could not register the worker, retrying: %s: %s",
                  ff_code_name(problem.code), problem.detail);
    runtime_pause_after(&problem, pause);
  }
  uint32_t started = start_threads(r, &problem);
  if (!started) runtime_fail(r, &problem);
  else if (started < r->options.max_concurrent)
    runtime_log(r, FF_LOG_WARN, "continuing with fewer threads: %s", problem.detail);
  watch(r);
  for (uint32_t i = 0; i < started; i++) pthread_join(r->jobs[i].thread, NULL);
  if (r->tasks.count) task_retire(r, r->options.worker_instance_id, false);
  else take_leave(r);
  if (r->fatal.rc != FF_OK && error) *error = r->fatal;
  return r->fatal.rc;
}

enum ff_rc ff_runtime_run(struct ff_runtime *r, struct ff_error *error) {
  api_waits_until(&r->stop);
  enum ff_rc rc = run(r, error);
  api_waits_until(NULL);
  return rc;
}

/* Only what a signal handler may do. */
void ff_runtime_stop(struct ff_runtime *r, uint32_t drain_ms) {
  uint32_t before = atomic_load(&r->drain_ms);
  while (drain_ms < before && !atomic_compare_exchange_weak(&r->drain_ms, &before, drain_ms)) {}
  atomic_store(&r->stop, true);
  park_wake(&r->wake, 1);
}
