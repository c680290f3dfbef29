/*
 * Pure reads: on reader sessions of their own, in the caller's thread, never behind a write.
 */
#include "engine/executor/read.h"

#include "engine/common/clock.h"
#include "engine/executor/state.h"
#include "engine/unreadable.h"
#include "store/calls.h"
#include "store/sqlite/pool.h"

#define READER_IDLE_MS 5000 /* then a connection is closed, unless it is the last */
#define GROW_AGAIN_MS 5000

static bool may_open(const struct engine *e) {
  const struct readers *r = &executor_of(e)->readers;
  if (r->count == ARRAY_LEN(r->sessions) || r->count == store_sqlite_pool_size(e->store))
    return false;
  return !r->count || e->store->time.unreachable || engine_now(e) >= r->grow_at;
}

/* Releases the lock while it connects. */
static enum ff_rc open_reader(struct engine *e, struct store_session **out,
                              struct ff_error *error) {
  struct readers *r = &executor_of(e)->readers;
  r->count++;
  pthread_mutex_unlock(&r->lock);
  enum ff_rc rc = e->store->vtable->session_open(e->store, STORE_READER, out, error);
  pthread_mutex_lock(&r->lock);
  if (rc != FF_OK) {
    r->count--;
    pthread_cond_broadcast(&r->free);
  } else if (e->is_remote && r->count > 1 && !r->trim_at) {
    r->trim_at = engine_now(e) + READER_IDLE_MS;
    duties_wake(e);
  }
  return rc;
}

static _Thread_local struct store_session *bound_session;

void reader_bind(struct store_session *session) { bound_session = session; }

/* A server at its connection limit still serves the open sessions, so the caller waits for one. */
enum ff_rc reader_take(struct engine *e, struct store_session **out, struct ff_error *error) {
  struct readers *r = &executor_of(e)->readers;
  enum ff_rc rc = FF_OK;
  if (bound_session) {
    *out = bound_session;
    return FF_OK;
  }
  pthread_mutex_lock(&r->lock);
  while (!r->idle && !may_open(e)) pthread_cond_wait(&r->free, &r->lock);
  bool reuses = r->idle > 0;
  if (!reuses) rc = open_reader(e, out, error);
  if (rc != FF_OK && e->is_remote && !e->store->time.unreachable) {
    r->grow_at = engine_now(e) + GROW_AGAIN_MS;
    while (!r->idle && r->count) pthread_cond_wait(&r->free, &r->lock);
    reuses = r->idle > 0;
  }
  if (reuses) *out = r->sessions[--r->idle].session;
  pthread_mutex_unlock(&r->lock);
  return reuses ? FF_OK : rc;
}

void reader_give(struct engine *e, struct store_session *session) {
  struct executor *executor = executor_of(e);
  if (session == bound_session) return;
  struct idle_reader idle = {session, e->is_remote ? engine_now(e) : 0};
  pthread_mutex_lock(&executor->readers.lock);
  executor->readers.sessions[executor->readers.idle++] = idle;
  pthread_cond_signal(&executor->readers.free);
  pthread_mutex_unlock(&executor->readers.lock);
}

int64_t readers_trim_left_ms(const struct engine *e, int64_t now) {
  int64_t at = executor_of(e)->readers.trim_at;
  (void)now;
  return at ? at - engine_now(e) : INT64_MAX;
}

bool readers_trim(struct engine *e, int64_t now) {
  struct readers *r = &executor_of(e)->readers;
  struct store_session *unused = NULL;
  (void)now;
  pthread_mutex_lock(&r->lock);
  if (r->count > 1 && r->idle && r->sessions[0].since + READER_IDLE_MS <= engine_now(e)) {
    unused = r->sessions[0].session;
    memmove(r->sessions, r->sessions + 1, --r->idle * sizeof *r->sessions);
    r->count--;
  }
  int64_t since = r->idle ? r->sessions[0].since : engine_now(e);
  r->trim_at = r->count > 1 ? since + READER_IDLE_MS : 0;
  pthread_mutex_unlock(&r->lock);
  store_session_close(unused);
  return unused != NULL;
}

enum ff_rc reader_fetch(struct engine *e, const struct read_loads *l, struct arena *arena,
                        int64_t *now, struct ff_error *error) {
  struct store_session *session;
  if (service_store_silent(error)) return FF_TRANSPORT;
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = reader_take(e, &session, error);
  if (rc == FF_OK) {
    rc = store_fetch(session, arena, l->gets, l->get_count, l->scans, l->scan_count, now, error);
    reader_give(e, session);
  }
  if (rc != FF_OK) service_waited(e, began_us, error);
  return rc;
}

bool reader_probe(struct engine *e, struct store_probe *probes, uint32_t count) {
  struct store_session *session;
  struct ff_error error;
  if (service_store_silent(&error)) return false;
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = reader_take(e, &session, &error);
  if (rc == FF_OK) {
    rc = store_probe(session, probes, count, &error);
    reader_give(e, session);
  }
  if (rc != FF_OK) service_waited(e, began_us, &error);
  return rc == FF_OK;
}

enum ff_rc overlay_fetch(struct engine *e, struct store_session *session, struct overlay *o,
                         struct arena *arena, struct ff_error *error) {
  struct record_get *gets;
  struct record_scan *scans;
  uint32_t get_count, scan_count;
  int64_t now;
  overlay_wants(o, &gets, &get_count, &scans, &scan_count);
  TRY(store_fetch(session, arena, gets, get_count, scans, scan_count, &now, error));
  overlay_fetched(e, o, now);
  return FF_OK;
}

/* A file's only outage is the absence of its engine. A command that opens the file briefly doesn't end that outage. */
static bool may_follow_outage(const struct engine *e) {
  return e->store->traits.shared || e->due->scanners_started;
}

void overlay_fetched(struct engine *e, struct overlay *o, int64_t now) {
  if (time_stepped(e)) duties_wake(e);
  const struct store_time *t = &e->store->time;
  struct overlay_time time = {
      .now = now,
      .ahead_ms = store_clock_ahead(e),
      .latest = {atomic_load(&t->still_ms), atomic_load(&t->awake_from)},
      .longest = {atomic_load(&t->long_still_ms), atomic_load(&t->long_awake_from)},
      .downtime = {TIME_OUTAGE_MAX_MS, atomic_load(&t->serving_from)},
      .before_open = {TIME_OUTAGE_MAX_MS, may_follow_outage(e) ? atomic_load(&t->opened_at) : 0}};
  overlay_loaded(o, &time);
  unreadable_report(e, o);
}

enum ff_rc read_too_deep(struct ff_error *error) {
  return error_set(error, FF_CODE_resource_exhausted,
                   "the read needed more than %d round trips to the store", READ_ROUNDS_MAX);
}

static enum ff_rc run_read(struct engine *e, struct store_session *session,
                           const struct overlay_run *run, uint32_t result_size, struct arena *arena,
                           struct ff_error *error) {
  bool wrote;
  struct overlay *o = overlay_new(arena, &e->config);
  overlay_declare(o, run->code, run->args, run->prep);
  for (int round = 0; round < READ_ROUNDS_MAX; round++) {
    TRY(overlay_fetch(e, session, o, arena, error));
    enum ff_rc rc = overlay_run(o, run, result_size, &wrote, error);
    if (rc != FF_MISS) return rc;
  }
  return read_too_deep(error);
}

enum ff_rc read_step(struct engine *e, enum op_id op, const void *args, void *result,
                     struct arena *arena, struct ff_error *error) {
  const struct op_info *info = &op_infos[op];
  void *prep = arena_zalloc(arena, info->code->prep_size + 1);
  if (info->code->prepare) TRY(info->code->prepare(&e->config, args, prep, arena, error));
  struct store_session *session;
  struct overlay_run run = {.code = info->code,
                            .args = args,
                            .prep = prep,
                            .result = result,
                            .caller = caller_current(),
                            .op = op,
                            .read_only = true};
  if (service_store_silent(error)) return FF_TRANSPORT;
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = reader_take(e, &session, error);
  if (rc == FF_OK) {
    rc = run_read(e, session, &run, info->result_size, arena, error);
    reader_give(e, session);
    e->counts->reads++;
  }
  if (rc != FF_OK) service_waited(e, began_us, error);
  return rc;
}

enum ff_rc read_call(struct engine *e, enum op_id op, const void *args, void *result,
                     struct ff_error *error) {
  const struct op_info *info = &op_infos[op];
  struct arena arena;
  arena_init(&arena);
  void *view = arena_zalloc(&arena, info->result_size);
  enum ff_rc rc = read_step(e, op, args, view, &arena, error);
  const struct composite *row = &executor_of(e)->composites[op];
  if (composite_has_missed(row, e, op, args, rc, view)) {
    row->catch_up(e);
    rc = read_step(e, op, args, view, &arena, error);
  }
  if (rc == FF_OK) values_deep_copy(info->result, view, result, (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}
