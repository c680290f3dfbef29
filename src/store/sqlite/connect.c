/*
 * Connections, with every setting the store rests on, and sessions on them.
 */
#include "store/sqlite/connection.h"

#include <stdlib.h>

static enum ff_rc configure(struct sqlite_store *s, sqlite3 *db, bool writer, struct ff_error *e) {
  char sql[320];
  static const char *const words[] = {"OFF", "NORMAL", "FULL"};
  /* A log that a stuck reader let grow is cut back to 32 MiB; the usual one is far shorter and
   * written over, never cut. */
  snprintf(sql, sizeof sql,
           "PRAGMA temp_store=MEMORY;PRAGMA mmap_size=0;PRAGMA trusted_schema=OFF;PRAGMA "
           "cache_size=%d;%s%s%s",
           writer ? -8192 : -1024,
           writer ? "PRAGMA journal_size_limit=33554432;PRAGMA secure_delete=ON;" : "",
           writer ? "PRAGMA synchronous=" : "PRAGMA query_only=ON",
           writer ? words[s->target.synchronous] : "");
  /* Allocations are counted under a mutex of the process, which its program may want. A connection takes
   * fewer when it has memory of its own. */
  (void)sqlite3_db_config(db, SQLITE_DBCONFIG_LOOKASIDE, NULL, 1200, writer ? 400 : 100);
  /* On macOS, only F_FULLFSYNC flushes the drive's cache. Other systems ignore this setting. */
  int code = sqlite3_exec(db, "PRAGMA fullfsync=ON", NULL, NULL, NULL);
  if (!code) code = sqlite3_exec(db, sql, NULL, NULL, NULL);
  if (!code) code = sqlite3_wal_autocheckpoint(db, 0);
  if (!code && !writer) code = sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
  return code ? sqlite_error(s, db, code, "configure", e) : FF_OK;
}

/* A plain name as a SQLite URI; everything that means something there is escaped. */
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
    sqlite3_busy_timeout(db, SQLITE_BUSY_TIMEOUT_MS);
    rc = configure(s, db, writer, e);
  }
  if (rc) {
    sqlite3_close(db);
    db = NULL;
  }
  *out = db;
  return rc;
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
