/*
 * Marks in the meta table. Event IDs continue after the newest event, or after the highest ID that was trimmed.
 */
#include "store/sqlite/transaction.h"

/* 0 for NULL and for no row. */
enum ff_rc sqlite_mark_get(struct sqlite_session *c, enum sqlite_fixed_statement which,
                           uint64_t *out, struct ff_error *e) {
  sqlite3_stmt *st;
  TRY(sqlite_prepare_fixed(c, which, &st, e));
  enum ff_rc rc = FF_OK;
  int code = sqlite3_step(st);
  *out = code == SQLITE_ROW ? (uint64_t)sqlite3_column_int64(st, 0) : 0;
  if (code != SQLITE_ROW && code != SQLITE_DONE)
    rc = sqlite_error(c->store, c->db, code, "read the event log", e);
  sqlite3_reset(st);
  return rc;
}

enum ff_rc sqlite_mark_set(struct sqlite_session *c, enum sqlite_fixed_statement which, uint64_t n,
                           struct ff_error *e) {
  sqlite3_stmt *st;
  TRY(sqlite_prepare_fixed(c, which, &st, e));
  sqlite3_bind_int64(st, 1, (int64_t)n);
  enum ff_rc rc = FF_OK;
  int code = sqlite3_step(st);
  if (code != SQLITE_DONE)
    rc = sqlite_error(c->store, c->db, code, "write the store's metadata", e);
  sqlite3_reset(st);
  return rc;
}

enum ff_rc sqlite_log_end(struct sqlite_session *c, uint64_t *end, struct ff_error *e) {
  TRY(sqlite_mark_get(c, SQLITE_FIXED_LOG_END, end, e));
  return *end ? FF_OK : sqlite_mark_get(c, SQLITE_FIXED_LOG_MARK, end, e);
}
