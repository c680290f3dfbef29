/*
 * Counts the entries of a line in execution_ready (store/line_count.h).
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

static void bind_position(sqlite3_stmt *st, const struct execution *at) {
  uint8_t bound[INDEX_PARTS_MAX + 1] = {0};
  struct sqlite_prepared p = {.st = st, .bound = bound};
  sqlite3_clear_bindings(st);
  for (int i = 0; i < sqlite3_bind_parameter_count(st); i++)
    sqlite_bind_field(&p, i + 1, index_infos[INDEX_execution_ready].parts[i].field, at);
  sqlite3_bind_int(st, 3, at->kind_offer); /* the index has 0 in place of NULL */
}

static enum ff_rc enter_next_line(struct sqlite_session *c, struct line_count *count,
                                  struct arena *arena, struct ff_error *e) {
  sqlite3_stmt *st;
  if (!count->at.lane_id.ptr) line_count_enter(count, &(struct ready_line){0}, arena);
  TRY(sqlite_prepare_fixed(c, SQLITE_FIXED_NEXT_LINE, &st, e));
  bind_position(st, &count->at);
  int code = sqlite3_step(st);
  count->is_done = code == SQLITE_DONE;
  if (code == SQLITE_ROW) {
    struct ready_line line = sqlite_read_line(st, false);
    line_count_enter(count, &line, arena);
  }
  code = sqlite3_reset(st);
  return code ? sqlite_error(c->store, c->db, code, "scan", e) : FF_OK;
}

static void read_position(sqlite3_stmt *st, struct execution *at) {
  at->priority = sqlite3_column_int(st, 0);
  at->created_at = sqlite3_column_int64(st, 1);
  at->partition = (uint16_t)sqlite3_column_int(st, 2);
  const void *id = sqlite3_column_blob(st, 3);
  if ((size_t)sqlite3_column_bytes(st, 3) == sizeof at->id) memcpy(&at->id, id, sizeof at->id);
}

static enum ff_rc count_keys(struct sqlite_session *c, enum sqlite_fixed_statement which,
                             struct line_count *count, struct ff_error *e) {
  sqlite3_stmt *st;
  TRY(sqlite_prepare_fixed(c, which, &st, e));
  bind_position(st, &count->at);
  while (count->runs < RUNS_PER_CALL && sqlite3_step(st) == SQLITE_ROW)
    if (++count->runs == RUNS_PER_CALL) read_position(st, &count->at);
  int code = sqlite3_reset(st);
  return code ? sqlite_error(c->store, c->db, code, "scan", e) : FF_OK;
}

static enum ff_rc count_in_tables(struct sqlite_session *c, struct line_count *count,
                                  struct arena *arena, struct ff_error *e) {
  TRY(sqlite_table_view(c, e));
  if (count->is_in_line) TRY(count_keys(c, SQLITE_FIXED_KEYS_OF_PRIORITY, count, e));
  else TRY(enter_next_line(c, count, arena, e));
  if (count->is_done) return FF_OK;
  TRY(count_keys(c, SQLITE_FIXED_KEYS_BELOW_PRIORITY, count, e));
  /* A new line without runs comes from a corrupt row, which the next seek would find again. */
  if (!count->is_in_line && !count->runs) return line_count_unavailable(e);
  count->is_in_line = count->runs == RUNS_PER_CALL;
  return FF_OK;
}

enum ff_rc sqlite_count_line(struct store_session *session, struct line_count *count,
                             struct arena *arena, struct ff_error *e) {
  struct sqlite_session *c = sqlite_session_of(session);
  bool are_current = false;
  count->runs = 0;
  TRY(sqlite_usable(c->store, e));
  TRY(hurry_tables(c->store, count, &are_current, e));
  enum ff_rc rc = are_current ? count_in_tables(c, count, arena, e) : FF_OK;
  sqlite_table_leave(c);
  return rc;
}
