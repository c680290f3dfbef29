/*
 * The checked calls: how everybody above the stores calls a store. Here its clock becomes its time (time.h).
 *
 * In debug builds (FF_DEBUG_PURITY) the arguments are verified against the contract of store.h and
 * a breach stops the process; in release builds a call is one jump through the vtable. Nothing here
 * knows a store by name.
 */
#ifndef STORE_CALLS_H
#define STORE_CALLS_H

#include "base/metrics.h"
#include "store/log_cursor.h"
#include "store/store.h"

#ifdef FF_DEBUG_PURITY
#define STORE_CHECKED 1
#else
#define STORE_CHECKED 0
#endif

/* Stop the process when a caller or a store breaks the contract. */
void store_check_fetch(const struct record_get *gets, uint32_t get_count,
                       const struct record_scan *scans, uint32_t scan_count);
void store_check_fetched(const struct record_get *gets, uint32_t get_count,
                         const struct record_scan *scans, uint32_t scan_count);
void store_check_groups(const struct store_group *groups, uint32_t group_count);
void store_check_log(const struct event *const *events, uint32_t count, uint32_t limit);

/* Counts a call and what came of it (M-24). error: the filled one of a call that failed, or NULL. */
void store_counted(enum metric_store, int64_t took_us, enum ff_rc, const struct ff_error *error);

/* The first member of every store's session is the pointer to its store. */
static inline struct store *store_of(const struct store_session *session) {
  struct store *store;
  memcpy(&store, session, sizeof store);
  return store;
}

/* The time since boot that goes with its clock. */
static inline int64_t store_boot_ms(const struct store *s) {
  return s->time.boot_ms ? s->time.boot_ms(s->time.boot_user) : clock_boot_us() / 1000;
}

MUST_USE static inline enum ff_rc store_migrate(struct store *s, bool *applied,
                                                struct ff_error *e) {
  return s->vtable->migrate(s, applied, e);
}

MUST_USE static inline enum ff_rc store_raise(struct store *s, int format, bool *applied,
                                              struct ff_error *e) {
  return s->vtable->raise ? s->vtable->raise(s, format, applied, e) : FF_OK;
}

MUST_USE static inline enum ff_rc store_session_open(struct store *s, enum store_session_kind kind,
                                                     struct store_session **out,
                                                     struct ff_error *e) {
  enum ff_rc rc = s->vtable->session_open(s, kind, out, e);
  if (rc == FF_TRANSPORT) atomic_store(&s->time.unreachable, true);
  if (STORE_CHECKED && rc == FF_OK) INVARIANT(store_of(*out) == s);
  return rc;
}

/* NULL is fine. */
static inline void store_session_close(struct store_session *session) {
  if (session) store_of(session)->vtable->session_close(session);
}

MUST_USE static inline enum ff_rc store_fetch(struct store_session *session, struct arena *arena,
                                              struct record_get *gets, uint32_t get_count,
                                              struct record_scan *scans, uint32_t scan_count,
                                              int64_t *now, struct ff_error *e) {
  if (STORE_CHECKED) store_check_fetch(gets, get_count, scans, scan_count);
  struct store *s = store_of(session);
  int64_t began_us = clock_boot_us();
  enum ff_rc rc = s->vtable->fetch(session, arena, gets, get_count, scans, scan_count, now, e);
  int64_t ended_us = clock_boot_us();
  store_counted(METRIC_store_fetch, ended_us - began_us, rc, e);
  if (rc == FF_TRANSPORT) atomic_store(&s->time.unreachable, true);
  if (rc != FF_OK) return rc;
  if (s->time.boot_ms) began_us = ended_us = 1000 * store_boot_ms(s);
  *now = store_time_read(&s->time, *now, began_us / 1000, ended_us / 1000);
  if (STORE_CHECKED) store_check_fetched(gets, get_count, scans, scan_count);
  return rc;
}

/* The time from which on a group is too late, as the store's clock will show it. One that has come is over, whatever
 * it shows: it may have been set since it was read. */
static inline void store_bound(struct store *s, struct store_group *groups, uint32_t count,
                               int64_t boot_ms) {
  for (uint32_t i = 0; i < count; i++) {
    if (groups[i].changes.valid_until == INT64_MAX) continue;
    bool over = store_time_has_reached(&s->time, groups[i].changes.valid_until, boot_ms);
    groups[i].changes.valid_until =
        over ? 0 : groups[i].changes.valid_until + store_time_ahead(&s->time);
  }
}

MUST_USE static inline enum ff_rc store_apply(struct store_session *session,
                                              struct store_group *groups, uint32_t group_count,
                                              struct ff_error *e) {
  if (STORE_CHECKED) store_check_groups(groups, group_count);
  struct store *s = store_of(session);
  int64_t began_us = clock_boot_us();
  store_bound(s, groups, group_count, s->time.boot_ms ? store_boot_ms(s) : began_us / 1000);
  enum ff_rc rc = s->vtable->apply(session, groups, group_count, e);
  store_counted(METRIC_store_apply, clock_boot_us() - began_us, rc, e);
  return rc;
}

MUST_USE static inline enum ff_rc store_read_log(struct store_session *session, struct arena *arena,
                                                 struct ff_bytes cursor, uint32_t limit,
                                                 const struct event ***events, uint32_t *count,
                                                 struct ff_bytes *next, bool *dropped,
                                                 struct ff_error *e) {
  if (STORE_CHECKED) INVARIANT(limit > 0);
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = store_of(session)->vtable->read_log(session, arena, cursor, limit, events, count,
                                                      next, dropped, e);
  store_counted(METRIC_store_read_log, clock_monotonic_us() - began_us, rc, e);
  if (STORE_CHECKED && rc == FF_OK && !log_cursor_is_sharded(next->len))
    store_check_log(*events, *count, limit);
  return rc;
}

MUST_USE static inline enum ff_rc store_trim_log(struct store_session *session, int64_t before,
                                                 uint64_t keep, uint32_t limit, uint32_t *removed,
                                                 struct ff_error *e) {
  if (STORE_CHECKED) INVARIANT(limit > 0);
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = store_of(session)->vtable->trim_log(session, before, keep, limit, removed, e);
  store_counted(METRIC_store_trim_log, clock_monotonic_us() - began_us, rc, e);
  return rc;
}

MUST_USE static inline enum ff_rc store_delete_events(struct store_session *session,
                                                      const uint64_t *ids, uint32_t count,
                                                      struct ff_error *e) {
  return store_of(session)->vtable->delete_events(session, ids, count, e);
}

MUST_USE static inline enum ff_rc store_clear_scratch(struct store_session *session,
                                                      struct ff_error *e) {
  const struct store_vtable *vtable = store_of(session)->vtable;
  return vtable->clear_scratch ? vtable->clear_scratch(session, e) : FF_OK;
}

MUST_USE static inline enum ff_rc store_restore_log(struct store_session *session,
                                                    const struct event *const *events,
                                                    uint32_t count, uint64_t end,
                                                    struct ff_error *e) {
  if (STORE_CHECKED) store_check_log(events, count, UINT32_MAX);
  return store_of(session)->vtable->restore_log(session, events, count, end, e);
}

MUST_USE static inline enum ff_rc store_others(struct store *s, bool *any, struct ff_error *e) {
  return s->vtable->others(s, any, e);
}

MUST_USE static inline enum ff_rc store_room(struct store *s, struct store_use *out,
                                             struct ff_error *e) {
  return s->vtable->room(s, out, e);
}

MUST_USE static inline enum ff_rc store_commit_wait(struct store *s, const char **reason,
                                                    struct ff_error *e) {
  *reason = NULL;
  return s->vtable->commit_wait ? s->vtable->commit_wait(s, reason, e) : FF_OK;
}

static inline enum store_failure store_classify(const struct store *s, const struct ff_error *e) {
  return s->vtable->classify(e);
}

static inline void store_set_contended(struct store_session *session, bool is_contended) {
  const struct store_vtable *vtable = store_of(session)->vtable;
  if (vtable->set_contended) vtable->set_contended(session, is_contended);
}

static inline void store_idle(struct store_session *session, bool *more) {
  store_of(session)->vtable->idle(session, more);
}

MUST_USE static inline enum ff_rc store_listen(struct store *s, store_hint_fn fn, void *user,
                                               struct ff_error *e) {
  return s->vtable->listen(s, fn, user, e);
}
static inline void store_unlisten(struct store *s, void *user) { s->vtable->unlisten(s, user); }
static inline void store_notify(struct store *s, const void *sender_user,
                                const struct store_hint *hints, uint32_t count) {
  if (count) s->vtable->notify(s, sender_user, hints, count);
}

#endif
