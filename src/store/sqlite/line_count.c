/*
 * Finds lines, and counts their index entries (store/line_count.h).
 */
#include "store/line_count.h"

#include "store/sqlite/backlog.h"
#include "store/sqlite/flush.h"
#include "store/sqlite/recent.h"
#include "store/sqlite/sqlite.h"

enum { RUNS_PER_CALL = 8192 };

/* The count reads only the tables, so they need every write that was acknowledged before it began. */
static enum ff_rc hurry_tables(struct sqlite_store *s, struct line_count *count, bool *are_current,
                               struct ff_error *e) {
  struct sqlite_recent *r = s->recent;
  if (r && !count->awaited) {
    pthread_rwlock_rdlock(&r->rows->lock);
    count->awaited = r->entered;
    pthread_rwlock_unlock(&r->rows->lock);
  }
  *are_current = !r || atomic_load(&r->flushed) >= count->awaited;
  if (*are_current) return FF_OK;
  bool is_writing = !s->flusher->is_scrubbing && store_sqlite_reduce_backlog(&s->base, 0);
  *are_current = atomic_load(&r->flushed) >= count->awaited;
  return *are_current || is_writing ? FF_OK : line_count_unavailable(e);
}

static void bind_position(sqlite3_stmt *st, enum index_id index, int parts,
                          const struct execution *at) {
  uint8_t bound[INDEX_PARTS_MAX + 1] = {0};
  struct sqlite_prepared p = {.st = st, .bound = bound};
  sqlite3_clear_bindings(st);
  for (int i = 0; i < parts; i++)
    sqlite_bind_field(&p, i + 1, index_infos[index].parts[i].field, at);
  /* This index has 0 in place of NULL. */
  if (index == INDEX_execution_ready) sqlite3_bind_int(st, 3, at->kind_offer);
}

static enum ff_rc enter_next_line(struct sqlite_session *c, struct line_count *count,
                                  struct arena *arena, struct ff_error *e) {
  sqlite3_stmt *st;
  struct ready_line line = {0};
  struct line_count before = *count;
  if (!before.at.lane_id.ptr) line_count_enter(&before, &line, arena);
  TRY(sqlite_table_view(c, e));
  TRY(sqlite_prepare_fixed(c, SQLITE_FIXED_NEXT_LINE, &st, e));
  bind_position(st, INDEX_execution_ready, sqlite3_bind_parameter_count(st), &before.at);
  int code = sqlite3_step(st);
  count->is_done = code == SQLITE_DONE;
  if (code == SQLITE_ROW) {
    line = sqlite_read_line(st, false);
    line_count_enter(count, &line, arena);
  }
  code = sqlite3_reset(st);
  return code ? sqlite_error(c->store, c->db, code, "scan", e) : FF_OK;
}

enum ff_rc sqlite_find_line(struct store_session *session, struct line_count *count,
                            struct arena *arena, struct ff_error *e) {
  struct sqlite_session *c = sqlite_session_of(session);
  bool are_current = false;
  TRY(sqlite_usable(c->store, e));
  TRY(hurry_tables(c->store, count, &are_current, e));
  enum ff_rc rc = are_current ? enter_next_line(c, count, arena, e) : FF_OK;
  sqlite_table_leave(c);
  return rc;
}

static void read_position(sqlite3_stmt *st, struct execution *at) {
  at->created_at = sqlite3_column_int64(st, 0);
  at->partition = (uint16_t)sqlite3_column_int(st, 1);
  const void *id = sqlite3_column_blob(st, 2);
  if ((size_t)sqlite3_column_bytes(st, 2) == sizeof at->id) memcpy(&at->id, id, sizeof at->id);
}

static enum sqlite_fixed_statement statement_of(enum index_id index) {
  if (index == INDEX_execution_ready) return SQLITE_FIXED_READY_POSITIONS;
  return index == INDEX_execution_queued ? SQLITE_FIXED_QUEUED_POSITIONS
                                         : SQLITE_FIXED_PARKED_POSITIONS;
}

/* OFFSET skips entries without decoding them, so only the last, partial chunk is stepped through. */
static enum ff_rc count_chunk(struct sqlite_session *c, struct line_count *count,
                              struct ff_error *e) {
  sqlite3_stmt *st;
  int parts = (int)index_infos[count->index].part_count;
  TRY(sqlite_table_view(c, e));
  TRY(sqlite_prepare_fixed(c, statement_of(count->index), &st, e));
  bind_position(st, count->index, parts, &count->at);
  sqlite3_bind_int(st, parts + 1, RUNS_PER_CALL - 1);
  int code = sqlite3_step(st);
  if (code == SQLITE_ROW) {
    count->runs += RUNS_PER_CALL;
    read_position(st, &count->at);
  } else if (code == SQLITE_DONE) {
    sqlite3_reset(st);
    sqlite3_bind_int(st, parts + 1, 0);
    while (sqlite3_step(st) == SQLITE_ROW) count->runs++;
    count->is_done = true;
  }
  code = sqlite3_reset(st);
  return code ? sqlite_error(c->store, c->db, code, "scan", e) : FF_OK;
}

enum ff_rc sqlite_count_line(struct store_session *session, struct line_count *count,
                             struct ff_error *e) {
  struct sqlite_session *c = sqlite_session_of(session);
  bool are_current = false;
  TRY(sqlite_usable(c->store, e));
  TRY(hurry_tables(c->store, count, &are_current, e));
  enum ff_rc rc = are_current ? count_chunk(c, count, e) : FF_OK;
  sqlite_table_leave(c);
  return rc;
}
