/*
 * Pure reads: on reader sessions of their own, in the caller's thread, never behind a write.
 */
#include "engine/impl.h"
#include "store/calls.h"

enum ff_rc reader_take(struct engine *e, struct store_session **out, struct ff_error *error) {
  enum ff_rc rc = FF_OK;
  pthread_mutex_lock(&e->readers.lock);
  while (e->readers.idle == 0 && e->readers.count == ARRAY_LEN(e->readers.sessions))
    pthread_cond_wait(&e->readers.free, &e->readers.lock);
  if (e->readers.idle) {
    *out = e->readers.sessions[--e->readers.idle];
  } else {
    e->readers.count++;
    pthread_mutex_unlock(&e->readers.lock);
    rc = e->store->vtable->session_open(e->store, STORE_READER, out, error);
    pthread_mutex_lock(&e->readers.lock);
    if (rc != FF_OK) e->readers.count--;
  }
  pthread_mutex_unlock(&e->readers.lock);
  return rc;
}

void reader_give(struct engine *e, struct store_session *session) {
  pthread_mutex_lock(&e->readers.lock);
  e->readers.sessions[e->readers.idle++] = session;
  pthread_cond_signal(&e->readers.free);
  pthread_mutex_unlock(&e->readers.lock);
}

enum ff_rc overlay_fetch(struct engine *e, struct store_session *session, struct overlay *o,
                         struct arena *arena, struct ff_error *error) {
  struct record_get *gets;
  struct record_scan *scans;
  uint32_t get_count, scan_count;
  int64_t now;
  overlay_wants(o, &gets, &get_count, &scans, &scan_count);
  TRY(store_fetch(session, arena, gets, get_count, scans, scan_count, &now, error));
  if (time_stepped(e)) service_wake(e);
  const struct store_time *t = &e->store->time;
  overlay_loaded(o, &(struct overlay_time){.now = now,
                                           .ahead_ms = store_clock_ahead(e),
                                           .still_ms = atomic_load(&t->still_ms),
                                           .awake_from = atomic_load(&t->awake_from)});
  unreadable_report(e, o);
  return FF_OK;
}

#define READ_ROUNDS_MAX 64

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
  return error_set(error, FF_CODE_resource_exhausted,
                   "the read needed more than %d round trips to the store", READ_ROUNDS_MAX);
}

enum ff_rc read_step(struct engine *e, enum op_id op, const void *args, void *result,
                     struct arena *arena, struct ff_error *error) {
  const struct op_info *info = &op_infos[op];
  void *prep = arena_zalloc(arena, info->code->prep_size + 1);
  if (info->code->prepare) TRY(info->code->prepare(&e->config, args, prep, arena, error));
  struct store_session *session;
  struct overlay_run run = {
      .code = info->code, .args = args, .prep = prep, .result = result, .read_only = true};
  if (service_store_silent(error)) return FF_TRANSPORT;
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = reader_take(e, &session, error);
  if (rc == FF_OK) {
    rc = run_read(e, session, &run, info->result_size, arena, error);
    reader_give(e, session);
    e->counts.reads++;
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
  if (rc == FF_OK) values_deep_copy(info->result, view, result, (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}
