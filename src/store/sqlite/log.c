/*
 * The event log: reading behind a cursor, and trimming.
 *
 * When trimming takes the newest event away, its id stands in the meta table, written in the same
 * transaction. Events that the tables do not have yet follow those that they have.
 */
#include "store/sqlite/recent.h"
#include "store/log_cursor.h"
#include "store/sqlite/sqlite.h"

static enum ff_rc read_events(struct sqlite_session *c, struct arena *arena, uint64_t after,
                              uint32_t limit, const struct event **events, uint32_t *count,
                              struct ff_error *e) {
  sqlite3_stmt *st;
  enum ff_rc rc = sqlite_prepare_fixed(c, SQLITE_FIXED_LOG_READ, &st, e);
  if (rc) return rc;
  sqlite3_bind_int64(st, 1, (int64_t)after);
  sqlite3_bind_int64(st, 2, limit);
  int code = SQLITE_DONE;
  while (!rc && (code = sqlite3_step(st)) == SQLITE_ROW) {
    const void *record;
    rc = sqlite_row_load(st, RECORD_KIND_event, arena, &record, e);
    if (!rc) events[(*count)++] = record;
  }
  if (!rc && code != SQLITE_DONE) rc = sqlite_error(c->store, c->db, code, "read the event log", e);
  sqlite3_reset(st);
  return rc;
}

/* Inside one snapshot. Leaves r->after at the position behind the last event. */
static enum ff_rc read_snapshot(struct sqlite_session *c, struct log_read *r, struct ff_error *e) {
  uint64_t end = 0, oldest = 0;
  if (r->from_end) return sqlite_log_end(c, &r->after, e);
  enum ff_rc rc = read_events(c, r->arena, r->after, r->limit, r->events, &r->count, e);
  if (rc || r->from_start) goto out;
  if (r->count && r->events[0]->event_id == r->after + 1) goto out;
  rc = sqlite_mark_get(c, SQLITE_FIXED_LOG_OLDEST, &oldest, e);
  if (!rc && oldest == 0) {
    rc = sqlite_log_end(c, &end, e);
    oldest = end + 1;
  }
  r->dropped = !rc && r->after + 1 < oldest;
out:
  if (r->count) r->after = r->events[r->count - 1]->event_id;
  return rc;
}

/* Behind what the tables had come the events that only the memory has. */
static void read_recent(struct memory_data *rows, struct log_read *r) {
  pthread_rwlock_rdlock(&rows->lock);
  bool is_lost = r->after >= rows->event_next; /* SU-14 */
  r->dropped |= is_lost;
  if (r->from_end || is_lost) r->after = rows->event_next - 1;
  else memory_log_read(rows, r->arena, &r->after, r->limit, r->events, &r->count);
  pthread_rwlock_unlock(&rows->lock);
}

static enum ff_rc read_both(struct sqlite_session *c, struct log_read *r, struct ff_error *e) {
  struct sqlite_recent *recent = c->store->recent;
  if (recent) pthread_rwlock_rdlock(&recent->stay);
  enum ff_rc rc = FF_OK;
  if (!recent || !r->from_end) {
    rc = sqlite_table_view(c, e);
    if (!rc) rc = read_snapshot(c, r, e);
    sqlite_table_leave(c);
  }
  if (recent && !rc) read_recent(recent->rows, r);
  if (recent) pthread_rwlock_unlock(&recent->stay);
  return rc;
}

enum ff_rc sqlite_read_log(struct store_session *session, struct arena *arena,
                           struct ff_bytes cursor, uint32_t limit, const struct event ***events,
                           uint32_t *count, struct ff_bytes *next, bool *dropped,
                           struct ff_error *e) {
  struct sqlite_session *c = sqlite_session_of(session);
  struct log_read r = {.arena = arena, .limit = limit, .from_end = cursor.len == 0};
  TRY(sqlite_usable(c->store, e));
  if (cursor.len) TRY(log_cursor_read(cursor, FF_backend_sqlite, &r.after, &r.from_start, e));
  r.events = ARENA_ARRAY(arena, const struct event *, limit ? limit : 1);
  TRY(read_both(c, &r, e));
  *next = log_cursor_mint(arena, FF_backend_sqlite, r.after);
  *events = r.events;
  *count = r.count;
  *dropped = r.dropped;
  return FF_OK;
}

/* The last id that may go: the newest `keep` stay. 0 when nothing may. */
static enum ff_rc trim_bound(struct sqlite_session *c, uint64_t keep, int64_t *bound,
                             struct ff_error *e) {
  sqlite3_stmt *st;
  enum ff_rc rc = sqlite_prepare_fixed(c, SQLITE_FIXED_TRIM_BOUND, &st, e);
  if (rc) return rc;
  sqlite3_bind_int64(st, 1, keep > INT64_MAX ? INT64_MAX : (int64_t)keep);
  int code = sqlite3_step(st);
  *bound = code == SQLITE_ROW ? sqlite3_column_int64(st, 0) : 0;
  if (code != SQLITE_ROW && code != SQLITE_DONE)
    rc = sqlite_error(c->store, c->db, code, "trim the event log", e);
  sqlite3_reset(st);
  return rc;
}

/* How many of the oldest events up to `bound` are older than `before`, and the last of them. */
static enum ff_rc trim_candidates(struct sqlite_session *c, int64_t bound, int64_t before,
                                  uint32_t limit, int64_t *last, uint32_t *count,
                                  struct ff_error *e) {
  sqlite3_stmt *st;
  enum ff_rc rc = sqlite_prepare_fixed(c, SQLITE_FIXED_TRIM, &st, e);
  if (rc) return rc;
  sqlite3_bind_int64(st, 1, bound);
  sqlite3_bind_int64(st, 2, limit);
  int code;
  while ((code = sqlite3_step(st)) == SQLITE_ROW && sqlite3_column_int64(st, 1) < before) {
    *last = sqlite3_column_int64(st, 0);
    ++*count;
  }
  if (code != SQLITE_ROW && code != SQLITE_DONE)
    rc = sqlite_error(c->store, c->db, code, "trim the event log", e);
  sqlite3_reset(st);
  return rc;
}

static enum ff_rc trim(struct sqlite_session *c, int64_t before, uint64_t keep, uint32_t limit,
                       uint32_t *removed, struct ff_error *e) {
  int64_t bound = 0, last = 0;
  uint64_t newest = 0;
  TRY(trim_bound(c, keep, &bound, e));
  TRY(trim_candidates(c, bound, before, limit, &last, removed, e));
  if (!*removed) return FF_OK;
  TRY(sqlite_mark_get(c, SQLITE_FIXED_LOG_END, &newest, e));
  if ((uint64_t)last == newest) TRY(sqlite_mark_set(c, SQLITE_FIXED_MARK_SET, newest, e));
  return sqlite_mark_set(c, SQLITE_FIXED_TRIM_DELETE, (uint64_t)last, e);
}

/* Uses the session's own connection, so it doesn't wait for the backlog. False if it can't tell. */
static bool is_oldest_event_retained(struct sqlite_session *c, int64_t before) {
  uint64_t oldest = 0;
  int64_t last = 0;
  uint32_t expired = 0;
  enum ff_rc rc = sqlite_table_view(c, NULL);
  if (!rc) rc = sqlite_mark_get(c, SQLITE_FIXED_LOG_OLDEST, &oldest, NULL);
  if (!rc) rc = trim_candidates(c, (int64_t)oldest, before, 1, &last, &expired, NULL);
  sqlite_table_leave(c);
  return !rc && oldest && !expired;
}

/* Both change the log where all of it is, in the tables, and then the memory forgets its end of it. */
enum ff_rc sqlite_trim_log(struct store_session *session, int64_t before, uint64_t keep,
                           uint32_t limit, uint32_t *removed, struct ff_error *e) {
  struct sqlite_store *s = sqlite_session_of(session)->store;
  struct sqlite_session *c;
  INVARIANT(sqlite_session_of(session)->writer);
  *removed = 0;
  TRY(sqlite_usable(s, e));
  if (is_oldest_event_retained(sqlite_session_of(session), before)) return FF_OK;
  TRY(sqlite_tables_take(s, &c, e));
  if (s->target.memory) pthread_mutex_lock(&s->memory_lock);
  sqlite_checkpoint_if_long(c);
  enum ff_rc rc = sqlite_begin_write(c, e);
  if (!rc) rc = trim(c, before, keep, limit, removed, e);
  if (!rc && *removed) rc = sqlite_commit(c, e);
  sqlite_rollback(c);
  if (s->target.memory) pthread_mutex_unlock(&s->memory_lock);
  if (rc) *removed = 0;
  if (*removed) sqlite_recent_restart_log(s->recent, s->recent->rows->event_next - 1);
  sqlite_tables_give(s);
  return rc;
}

enum ff_rc sqlite_restore_log(struct store_session *session, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *e) {
  struct sqlite_store *s = sqlite_session_of(session)->store;
  struct sqlite_session *c;
  INVARIANT(sqlite_session_of(session)->writer);
  TRY(sqlite_tables_take(s, &c, e));
  struct store_group group = {
      .changes.events = events, .changes.event_count = count, .changes.valid_until = INT64_MAX};
  bool as_expected;
  if (s->target.memory) pthread_mutex_lock(&s->memory_lock);
  sqlite_checkpoint_if_long(c);
  enum ff_rc rc = sqlite_begin_write(c, e);
  if (!rc) rc = sqlite_write_group(c, &group, true, &as_expected, e);
  if (!rc && !count) rc = sqlite_mark_set(c, SQLITE_FIXED_MARK_SET, end, e);
  if (!rc) rc = sqlite_commit(c, e);
  sqlite_rollback(c);
  if (s->target.memory) pthread_mutex_unlock(&s->memory_lock);
  if (!rc) sqlite_recent_restart_log(s->recent, count ? events[count - 1]->event_id : end);
  sqlite_tables_give(s);
  return rc;
}

enum ff_rc sqlite_delete_events(struct store_session *session, const uint64_t *ids,
                                uint32_t count, struct ff_error *e) {
  struct sqlite_store *s = sqlite_session_of(session)->store;
  struct sqlite_session *c;
  INVARIANT(sqlite_session_of(session)->writer);
  TRY(sqlite_tables_take(s, &c, e));
  if (s->target.memory) pthread_mutex_lock(&s->memory_lock);
  sqlite_checkpoint_if_long(c);
  enum ff_rc rc = sqlite_begin_write(c, e);
  for (uint32_t i = 0; i < count && !rc; i++)
    rc = sqlite_mark_set(c, SQLITE_FIXED_EVENT_DELETE, ids[i], e);
  if (!rc) rc = sqlite_commit(c, e);
  sqlite_rollback(c);
  if (s->target.memory) pthread_mutex_unlock(&s->memory_lock);
  if (!rc) sqlite_recent_restart_log(s->recent, s->recent->rows->event_next - 1);
  sqlite_tables_give(s);
  return rc;
}
