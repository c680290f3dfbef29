/*
 * Detects and rejects a database file that was copied without its logs.
 *
 * Between checkpoints, the file alone is an old state that looks complete. Each checkpoint therefore writes a marker
 * row into the file, and the WAL immediately overwrites its value with -1, which means that a redo log belongs to the
 * pair. A reader sees the original value only if the WAL is missing. That value is the last redo log entry in the
 * tables, and the marker is obsolete if the tables have another entry.
 *
 * The marker also detects a log next to a file that was replaced, because the log's own database has the row.
 *
 * A file with a rollback journal has no checkpoints. Its row has the value LOG_ROW_WITHOUT_WAL until a clean close.
 */
#include "store/sqlite/connection.h"

#include "store/file_use.h"

#include <sys/stat.h>

int sqlite_alone_mark(sqlite3 *db) {
  return sqlite3_exec(db,
                      "INSERT OR REPLACE INTO meta SELECT '" LOG_ROW
                      "',value FROM meta WHERE name='" SQLITE_META_REDO_MARK "'",
                      NULL, NULL, NULL);
}

int sqlite_alone_clear(sqlite3 *db) {
  return sqlite3_exec(db, "UPDATE meta SET value=-1 WHERE name='" LOG_ROW "'", NULL, NULL, NULL);
}

int sqlite_alone_forget(sqlite3 *db) {
  return sqlite3_exec(db, "DELETE FROM meta WHERE name='" LOG_ROW "'", NULL, NULL, NULL);
}

enum ff_rc sqlite_alone_mark_open(struct sqlite_session *c, struct ff_error *e) {
  int code = sqlite3_exec(c->db, "INSERT INTO meta VALUES('" LOG_ROW "'," LOG_ROW_WITHOUT_WAL ")",
                          NULL, NULL, NULL);
  c->said = !code;
  return code ? sqlite_error(c->store, c->db, code, "begin", e) : FF_OK;
}

static int find_row(sqlite3 *db, const char *sql, bool *out) {
  sqlite3_stmt *st;
  int code = sqlite3_prepare_v2(db, sql, -1, &st, NULL);
  if (code) return code;
  *out = sqlite3_step(st) == SQLITE_ROW;
  return sqlite3_finalize(st);
}

int sqlite_alone_is_marked(sqlite3 *db, bool *out) {
  return find_row(db, LOG_ROW_IS("(SELECT value FROM meta WHERE name='" SQLITE_META_REDO_MARK "')"),
                  out);
}

/* ---- backups ---- */

#define BACKUP_ROW "unopened_backup"

/* Marks start at the time in microseconds, so this passes the entries of existing redo logs. */
static int advance_redo_mark(sqlite3 *db, const char *other_statement) {
  char sql[256];
  snprintf(sql, sizeof sql,
           "BEGIN IMMEDIATE;UPDATE meta SET value=max(value+1000000,%lld) "
           "WHERE name='" SQLITE_META_REDO_MARK "';%s;COMMIT",
           (long long)clock_wall_ms() * 1000, other_statement);
  return sqlite3_exec(db, sql, NULL, NULL, NULL);
}

int sqlite_alone_detach_backup(sqlite3 *db) {
  int code = sqlite_alone_forget(db);
  return code ? code : advance_redo_mark(db, "REPLACE INTO meta VALUES('" BACKUP_ROW "',1)");
}

int sqlite_alone_adopt_backup(sqlite3 *db, bool *was_backup) {
  int code = find_row(db, "SELECT 1 FROM meta WHERE name='" BACKUP_ROW "'", was_backup);
  if (code || !*was_backup) return code;
  return advance_redo_mark(db, "DELETE FROM meta WHERE name='" BACKUP_ROW "'");
}

/* ---- checks ---- */

static bool is_there(const struct sqlite_store *s, const char *suffix, off_t size) {
  struct buffer name;
  struct stat st;
  buffer_init(&name);
  buffer_printf(&name, "%s%s", s->name, suffix);
  bool there = stat(name.ptr, &st) == 0 && st.st_size >= size;
  buffer_fini(&name);
  return there;
}

/* The tables were copied while in use, with the WAL or by a tool that reads it, but without the two redo files. */
static void warn(const struct sqlite_store *s) {
  struct buffer text;
  if (!s->warn) return;
  buffer_init(&text);
  buffer_printf(&text,
                "%s was copied while in use, without its redo log, so the latest acknowledged "
                "writes may be missing; use `ff backup FILE` to make copies",
                s->target.path);
  s->warn(s->warn_user, text.ptr);
  buffer_fini(&text);
}

enum ff_rc sqlite_alone_check(struct sqlite_store *s, sqlite3 *db, struct ff_error *e) {
  bool alone = false, with_logs = false, without_wal = false;
  if (s->target.memory || (!s->db && file_use_is_owned(s->name))) return FF_OK;
  int code = sqlite_alone_is_marked(db, &alone);
  if (!code) code = find_row(db, LOG_ROW_IS("-1"), &with_logs);
  if (!code) code = find_row(db, LOG_ROW_IS(LOG_ROW_WITHOUT_WAL), &without_wal);
  if (code) return sqlite_error(s, db, code, "check the log files", e);
  if (is_there(s, "-redo0", 0) || is_there(s, "-redo1", 0)) return FF_OK;
  /* A power loss during a checkpoint leaves the marker set, and can drop redo files that never had an entry. */
  with_logs |= alone && is_there(s, "-wal", 1);
  if (with_logs) warn(s);
  if (with_logs || (!alone && !without_wal)) return FF_OK;
  return error_set(e, FF_CODE_corruption,
                   "%s was copied or moved while in use, without the log files that hold its "
                   "latest writes; use `ff backup FILE` to make copies. To open it anyway, create "
                   "an empty file %s-redo0",
                   s->target.path, s->target.path);
}

enum row { ROW_UNKNOWN, ROW_MISSING, ROW_CLEARED, ROW_SET, ROW_CORRUPT };

#define MARKER_SQL "SELECT coalesce((SELECT 2+(value<>-1) FROM meta WHERE name='" LOG_ROW "'),1)"
/* Gives ROW_CLEARED or ROW_CORRUPT. */
#define INTEGRITY_SQL "SELECT iif(integrity_check='ok',2,4) FROM pragma_integrity_check"
#define INTEGRITY_MAX_BYTES (256 << 20) /* bounds the delay of a recovery */

/* Runs a query on the file alone, or with its WAL. Returns ROW_CORRUPT if they don't form a valid database, and
 * ROW_UNKNOWN if the file is locked. */
static enum row query_file(struct sqlite_store *s, const char *sql, bool with_log) {
  struct ff_error error;
  enum row row = ROW_UNKNOWN;
  sqlite3 *db = NULL;
  sqlite3_stmt *st;
  bool before = s->immutable;
  s->immutable = !with_log;
  enum ff_rc rc = sqlite_connect(s, false, &db, &error);
  s->immutable = before;
  if (rc) return error.code == FF_CODE_corruption ? ROW_CORRUPT : ROW_UNKNOWN;
  int code = sqlite3_prepare_v2(db, sql, -1, &st, NULL);
  if (!code) {
    if (sqlite3_step(st) == SQLITE_ROW) row = (enum row)sqlite3_column_int(st, 0);
    code = sqlite3_finalize(st);
  }
  sqlite3_close(db);
  code &= 0xff;
  bool is_corrupt = code == SQLITE_CORRUPT || code == SQLITE_NOTADB || code == SQLITE_ERROR;
  return is_corrupt ? ROW_CORRUPT : row;
}

/* A power loss during a checkpoint can tear the marker's page. The file's own WAL repairs that. */
static bool has_torn_marker(struct sqlite_store *s) {
  return query_file(s, INTEGRITY_SQL "('meta')", false) == ROW_CORRUPT &&
         query_file(s, INTEGRITY_SQL, true) == ROW_CLEARED;
}

/* Another tool's copy has a cleared marker, but so has the original after another tool's checkpoint. Only the damage
 * that the WAL would do distinguishes them. */
static bool has_foreign_wal(struct sqlite_store *s) {
  enum row row = query_file(s, MARKER_SQL, false);
  if (row == ROW_CLEARED && !is_there(s, "", INTEGRITY_MAX_BYTES))
    return query_file(s, INTEGRITY_SQL, true) == ROW_CORRUPT &&
           query_file(s, INTEGRITY_SQL, false) == ROW_CLEARED;
  if (row != ROW_MISSING) return false;
  row = query_file(s, MARKER_SQL, true);
  return row == ROW_CORRUPT || (row == ROW_CLEARED && !has_torn_marker(s));
}

enum ff_rc sqlite_alone_check_log(struct sqlite_store *s, struct ff_error *e) {
  if (!is_there(s, "-wal", 1) || !has_foreign_wal(s)) return FF_OK;
  return error_set(e, FF_CODE_corruption,
                   "%s is not the database that %s-wal belongs to; put the original back, or "
                   "delete %s-wal, -redo0 and -redo1 to use this file and discard the original's "
                   "latest writes",
                   s->target.path, s->target.path, s->target.path);
}
