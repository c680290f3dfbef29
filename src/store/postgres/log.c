/*
 * The event log: reading behind a cursor and trimming.
 *
 * Ids come from a sequence; writers beside one another commit them in any order, so the log is read up to
 * its horizon only (horizon.c). Rolled-back transactions leave gaps. What was lost to a reader is
 * told by the highest id ever trimmed.
 */
#include "store/event_rows.h"
#include "store/postgres/postgres.h"

#include <stdlib.h>
#include <unistd.h>

#define HELD_LOOKS 3

/* What went wrong in the pipe that was run. */
static enum ff_rc failure(const struct postgres_session *c, const char *doing,
                          struct ff_error *e) {
  const struct postgres_pipe *p = &c->pipe;
  return postgres_error(c->store, c->conn,
                        p->failed < p->count ? postgres_pipe_result(c, p->failed) : NULL, doing, e);
}

static enum ff_rc no_mark(const struct postgres_store *s, struct ff_error *e) {
  return error_set(e, FF_CODE_corruption,
                   "%s: the store is corrupt, because the table event_mark does not have exactly "
                   "one row; restore it from a backup", s->target.shown);
}

static void note_read_position(struct postgres_store *s, uint64_t id) {
  uint64_t known = s->log_read_to;
  while (known < id)
    if (atomic_compare_exchange_weak(&s->log_read_to, &known, id)) break;
}

static enum ff_rc take(struct log_read *r, const PGresult *rows, uint64_t horizon,
                       const struct postgres_store *s, struct ff_error *e) {
  if (!PQntuples(rows)) return no_mark(s, e);
  uint64_t trimmed = (uint64_t)postgres_get_i64(PQgetvalue(rows, 0, 0));
  uint64_t lost_to = s->log_lost_to;
  /* Other engines may have reused some lost IDs before this one skipped the rest. */
  bool is_lost = r->after > s->log_lost_after && r->after <= lost_to;
  r->dropped = !r->from_start && (r->after < trimmed || is_lost);
  if (r->from_start && r->after < trimmed) r->after = trimmed;
  event_rows_begin_page(r, (size_t)PQntuples(rows));
  for (int i = 0; i < PQntuples(rows) && !PQgetisnull(rows, i, 1) && r->count < r->limit; i++) {
    const void *record;
    enum ff_rc rc = postgres_row_load(rows, i, 1, RECORD_KIND_event, false, r->arena, &record, e);
    if (!rc) rc = event_row_add_to_page(record, horizon, r, e);
    if ((uint64_t)postgres_get_i64(PQgetvalue(rows, i, 1)) > horizon) {
      r->held = !r->count;
      break;
    }
    if (rc) return rc;
  }
  if (is_lost && !r->count && !r->held && horizon > lost_to) r->after = lost_to + 1;
  return FF_OK;
}

static enum ff_rc read_end(struct postgres_session *c, struct log_read *r, struct ff_error *e) {
  postgres_pipe_begin(c);
  uint32_t end = postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_END), NULL, 0);
  if (!postgres_pipe_run(c)) return failure(c, "read the event log", e);
  const PGresult *row = postgres_pipe_result(c, end);
  if (!PQntuples(row)) return no_mark(c->store, e);
  r->after = (uint64_t)postgres_get_i64(PQgetvalue(row, 0, 0));
  return FF_OK;
}

/* SU-14. The horizon can move back briefly, so only the sequence proves that IDs were lost. */
static enum ff_rc rewind_lost_cursor(struct postgres_session *c, struct log_read *r,
                                     uint64_t horizon, struct ff_error *e) {
  struct buffer sql;
  PGresult *row = NULL;
  if (r->after <= horizon || c->store->target.read_only) return FF_OK;
  buffer_init(&sql);
  buffer_append_c(&sql, "SELECT coalesce(pg_sequence_last_value(");
  postgres_event_sequence(c->store->target.schema, &sql);
  buffer_append_c(&sql, "),0)");
  enum ff_rc rc = postgres_query(c->store, c->conn, sql.ptr, NULL, "read the event log", &row, e);
  if (!rc && r->after > strtoull(PQgetvalue(row, 0, 0), NULL, 10)) {
    r->after = horizon;
    r->dropped = true;
    r->held = false;
  }
  PQclear(row);
  buffer_fini(&sql);
  return rc;
}

/* Each statement has a snapshot of its own: that of the events is newer than the horizon. */
static enum ff_rc read_page(struct postgres_session *c, struct log_read *r, struct ff_error *e) {
  struct buffer *b = &c->out[0];
  buffer_clear(b);
  postgres_put_i64(b, (int64_t)r->after);
  postgres_put_i64(b, r->limit);
  struct postgres_param params[] = {{b->ptr, 8}, {b->ptr + 8, 8}};
  postgres_pipe_begin(c);
  uint32_t horizon = postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_HORIZON), NULL, 0),
           events = postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_READ), params, 2);
  if (!postgres_pipe_run(c)) return failure(c, "read the event log", e);
  int64_t id = postgres_get_i64(PQgetvalue(postgres_pipe_result(c, horizon), 0, 0));
  TRY(take(r, postgres_pipe_result(c, events), (uint64_t)id, c->store, e));
  return rewind_lost_cursor(c, r, (uint64_t)id, e);
}

/* A read is repeated once when the connection had gone. */
static enum ff_rc read_again(struct postgres_session *c, struct log_read *r, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  bool again = true;
  for (int i = 0; i < 2 && again; i++) {
    rc = postgres_session_ready(c, e);
    if (rc) return rc;
    if (postgres_is_replica(c))
      return error_set(e, FF_CODE_store_read_only,
                       "%s: cannot follow the event log on a replica, because it does not see "
                       "uncommitted events; connect to the primary",
                       c->store->target.shown);
    rc = r->from_end ? read_end(c, r, e) : read_page(c, r, e);
    again = c->pipe.lost;
    bool ok = !again && c->pipe.failed == c->pipe.count;
    postgres_pipe_clear(c);
    if (!ok) postgres_session_drop(c);
  }
  return rc;
}

/* Who was stopped in the middle of a write holds the log up, though nobody waits for a lock. */
static void free_horizon(struct postgres_session *c) {
  int64_t now = clock_monotonic_us(), freed = atomic_load(&c->store->freed_us);
  if (now - freed < c->store->target.idle_timeout_ms * 1000) return;
  if (atomic_compare_exchange_strong(&c->store->freed_us, &freed, now)) postgres_free_locks(c);
}

/* Most writes end in a moment, and nobody says so when one comes to nothing. */
static enum ff_rc read_patiently(struct postgres_session *c, struct log_read *r,
                                 struct ff_error *e) {
  enum ff_rc rc = read_again(c, r, e);
  for (int i = 0; !rc && r->held && i < HELD_LOOKS; i++) {
    usleep(1000U << i);
    r->held = false;
    rc = read_again(c, r, e);
  }
  if (!rc && r->held) free_horizon(c);
  return rc;
}

enum ff_rc postgres_read_log(struct store_session *session, struct arena *arena,
                             struct ff_bytes cursor, uint32_t limit, const struct event ***events,
                             uint32_t *count, struct ff_bytes *next, bool *dropped,
                             struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  struct log_read r = {.arena = arena, .limit = limit, .from_end = cursor.len == 0};
  enum ff_rc rc = FF_OK;
  if (cursor.len) rc = log_cursor_read(cursor, FF_backend_postgres, &r.after, &r.from_start, e);
  if (!rc) rc = read_patiently(c, &r, e);
  if (rc) return rc;
  if (r.count || r.from_end) note_read_position(c->store, r.after);
  *next = log_cursor_mint(arena, FF_backend_postgres, r.after);
  *events = r.events;
  *count = r.count;
  *dropped = r.dropped;
  return FF_OK;
}

enum ff_rc postgres_trim_log(struct store_session *session, int64_t before, uint64_t keep,
                             uint32_t limit, uint32_t *removed, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  INVARIANT(c->writer && !c->in_transaction);
  *removed = 0;
  enum ff_rc rc = postgres_session_ready(c, e);
  if (rc) return rc;
  struct buffer *b = &c->out[0];
  buffer_clear(b);
  postgres_put_i64(b, before);
  postgres_put_i64(b, keep > INT64_MAX ? INT64_MAX : (int64_t)keep);
  postgres_put_i64(b, limit);
  struct postgres_param params[] = {{b->ptr, 8}, {b->ptr + 8, 8}, {b->ptr + 16, 8}};
  postgres_pipe_begin(c);
  uint32_t trim = postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_TRIM), params, 3);
  bool ok = postgres_pipe_run(c);
  const PGresult *r = postgres_pipe_result(c, trim);
  if (ok) *removed = (uint32_t)postgres_get_i64(PQgetvalue(r, 0, 0));
  else rc = failure(c, "trim the event log", e);
  bool lost = c->pipe.lost;
  postgres_pipe_clear(c);
  if (lost) postgres_session_drop(c);
  return rc;
}

static void fill_restore(struct postgres_session *c, const struct event *const *events,
                         uint32_t count, uint64_t end) {
  struct buffer *rows = &c->out[0], *ids = &c->out[1], *last = &c->out[2];
  buffer_clear(rows);
  buffer_clear(ids);
  buffer_clear(last);
  postgres_put_array(rows, c->types[RECORD_KIND_event][POSTGRES_ROW], count);
  postgres_put_array(ids, OID_INT8, count);
  for (uint32_t i = 0; i < count; i++) {
    postgres_put_row(c, rows, RECORD_KIND_event, POSTGRES_ROW, events[i], 0);
    postgres_put_i64_element(ids, (int64_t)events[i]->event_id);
  }
  postgres_put_i64(last, (int64_t)(count ? events[count - 1]->event_id : end));
  struct postgres_param params[] = {{rows->ptr, rows->len}, {ids->ptr, ids->len}};
  struct postgres_param resume = {last->ptr, last->len};
  postgres_pipe_begin(c);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_BEGIN), NULL, 0);
  if (count) (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_RESTORE), params, 2);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_RESUME), &resume, 1);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_COMMIT), NULL, 0);
}

enum ff_rc postgres_restore_log(struct store_session *session, const struct event *const *events,
                                uint32_t count, uint64_t end, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  INVARIANT(c->writer && !c->in_transaction);
  if (!count && !end) return FF_OK; /* a sequence begins at 1 */
  enum ff_rc rc = postgres_session_ready(c, e);
  if (rc) return rc;
  arena_reset(&c->scratch);
  fill_restore(c, events, count, end);
  bool ok = postgres_pipe_run(c);
  if (!ok) rc = failure(c, "restore the event log", e);
  bool lost = c->pipe.lost;
  postgres_pipe_clear(c);
  c->in_transaction = !ok && !lost;
  if (lost) postgres_session_drop(c);
  postgres_rollback(c);
  return rc;
}

enum ff_rc postgres_delete_events(struct store_session *session, const uint64_t *ids,
                                  uint32_t count, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  struct buffer *array = &c->out[0];
  INVARIANT(c->writer && !c->in_transaction);
  TRY(postgres_session_ready(c, e));
  buffer_clear(array);
  postgres_put_array(array, OID_INT8, count);
  for (uint32_t i = 0; i < count; i++) postgres_put_i64_element(array, (int64_t)ids[i]);
  struct postgres_param param = {array->ptr, array->len};
  postgres_pipe_begin(c);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_DELETE), &param, 1);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_PACK_ERASE), &param, 1);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_PACK_DELETE_EMPTY), &param, 1);
  enum ff_rc rc = postgres_pipe_run(c) ? FF_OK : failure(c, "delete events", e);
  bool lost = c->pipe.lost;
  postgres_pipe_clear(c);
  if (lost) postgres_session_drop(c);
  return rc;
}
