/*
 * Opens connections with all settings that the store relies on, and creates sessions on them.
 */
#include "store/sqlite/connection.h"

#include <stdlib.h>
#include <unistd.h>

enum { WRITE_VERSION_OFFSET = 18, READER_WAIT_MS = 10000 };

/* Reads the header, because a PRAGMA would need a lock, and a reader's URL doesn't name the mode. */
static bool uses_rollback_journal(sqlite3 *db) {
  sqlite3_file *file = NULL;
  uint8_t version = 0;
  if (sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) || !file->pMethods)
    return false;
  return !file->pMethods->xRead(file, &version, 1, WRITE_VERSION_OFFSET) && version == 1;
}

/* With a rollback journal, every flush locks readers out. SQLite's own handler backs off to 100 ms,
 * and would miss the short gaps between the flushes of a busy store. */
static int wait_for_flush(void *user, int attempts) {
  (void)user;
  usleep(1000);
  return attempts < READER_WAIT_MS;
}

static enum ff_rc configure(struct sqlite_store *s, sqlite3 *db, bool writer, struct ff_error *e) {
  char sql[320];
  /* Deleting a rollback journal commits its transaction, and only EXTRA syncs that deletion. A restore uses such a
   * journal even for a file in WAL mode, where EXTRA is otherwise the same as FULL. */
  const char *const words[] = {"OFF", "NORMAL", "EXTRA"};
  /* A WAL that has grown because of a stuck reader is truncated to 32 MiB. A normal WAL is far
   * shorter, and is overwritten instead. */
  snprintf(sql, sizeof sql,
           "PRAGMA temp_store=MEMORY;PRAGMA mmap_size=0;PRAGMA trusted_schema=OFF;PRAGMA "
           "cache_size=%d;%s%s%s",
           writer ? -8192 : -1024,
           writer ? "PRAGMA journal_size_limit=33554432;PRAGMA secure_delete=ON;" : "",
           writer ? "PRAGMA synchronous=" : "PRAGMA query_only=ON",
           writer ? words[s->target.synchronous] : "");
  /* SQLite counts allocations under a process-wide mutex, and the host program may rely on those counts. Lookaside
   * memory reduces the number of allocations. */
  (void)sqlite3_db_config(db, SQLITE_DBCONFIG_LOOKASIDE, NULL, 1200, writer ? 400 : 100);
  /* On macOS, only F_FULLFSYNC flushes the drive's cache. Other systems ignore this setting. */
  int code = sqlite3_exec(db, "PRAGMA fullfsync=ON", NULL, NULL, NULL);
  if (!code) code = sqlite3_exec(db, sql, NULL, NULL, NULL);
  if (!code) code = sqlite3_wal_autocheckpoint(db, 0);
  if (!code && !writer) code = sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
  return code ? sqlite_error(s, db, code, "configure", e) : FF_OK;
}

/* Appends a path as a SQLite URI, escaping the reserved characters. */
static void append_uri(struct buffer *out, const char *path, const char *query) {
  buffer_append_c(out, strncmp(path, "//", 2) == 0 ? "file://" : "file:"); /* a Windows share */
  for (const char *p = path; *p; p++) {
    if (strchr("%?#", *p)) buffer_printf(out, "%%%02x", (unsigned)(unsigned char)*p);
    else buffer_append_char(out, *p);
  }
  buffer_printf(out, "?%s", query);
}

enum ff_rc sqlite_connect(struct sqlite_store *s, bool writer, sqlite3 **out, struct ff_error *e) {
  int flags =
      SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE | SQLITE_OPEN_EXRESCODE;
  flags |= s->target.read_only ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE;
  if (s->target.memory) flags |= SQLITE_OPEN_CREATE;
  struct buffer uri;
  buffer_init(&uri);
  append_uri(&uri, s->name, s->target.memory ? "vfs=memdb" : s->immutable ? "immutable=1" : "");
  sqlite3 *db = NULL;
  int code = sqlite3_open_v2(uri.ptr, &db, flags, NULL);
  buffer_fini(&uri);
  enum ff_rc rc = code ? sqlite_error(s, db, code, "open", e) : FF_OK;
  if (!rc) {
    if (!writer && !s->target.memory && uses_rollback_journal(db))
      sqlite3_busy_handler(db, wait_for_flush, NULL);
    else sqlite3_busy_timeout(db, SQLITE_BUSY_TIMEOUT_MS);
    rc = configure(s, db, writer, e);
  }
  if (rc) {
    sqlite3_close(db);
    db = NULL;
  }
  *out = db;
  return rc;
}

enum ff_rc sqlite_set_journal_mode(struct sqlite_store *s, sqlite3 *db, bool wal,
                                   struct ff_error *e) {
  sqlite3_stmt *st;
  const char *sql = wal ? "PRAGMA journal_mode=WAL" : "PRAGMA journal_mode=DELETE";
  int code = sqlite3_prepare_v2(db, sql, -1, &st, NULL);
  bool is_set = !code && sqlite3_step(st) == SQLITE_ROW &&
                strcmp((const char *)sqlite3_column_text(st, 0), wal ? "wal" : "delete") == 0;
  if (!code) code = sqlite3_finalize(st);
  if (!code && is_set) return FF_OK;
  if (code && (wal || (code & 0xff) != SQLITE_BUSY))
    return sqlite_error(s, db, code, "set the journal mode", e);
  if (wal)
    return error_set(e, FF_CODE_transport,
                     "%s: this file system does not support SQLite's write-ahead log; use a local "
                     "disk",
                     s->target.path);
  return error_set(e, FF_CODE_store_busy,
                   "another process is reading %s; try again when it has finished", s->target.path);
}

struct sqlite_session *sqlite_session_new(struct sqlite_store *s, sqlite3 *db) {
  struct sqlite_session *c = heap_zalloc(sizeof *c);
  c->store = s;
  c->db = db;
  arena_init(&c->scratch);
  return c;
}

void sqlite_session_free(struct sqlite_session *c) {
  sqlite_finalize_all(c);
  arena_fini(&c->scratch);
  free(c);
}
