/*
 * Returns free pages to the file system, a few at a time, between the other writes of the writer connection.
 *
 * A quarter of the file stays free for future writes. Shrinking needs the pointer maps of auto_vacuum, which cost about
 * 3% on every write, so a file gets them only when it is first rebuilt.
 */
#include "store/sqlite/transaction.h"

enum { MAX_IGNORED_PAGES = 1024, AUTO_VACUUM_INCREMENTAL = 2 };

/* Returns 0 after an error. */
static int64_t read_pragma(sqlite3 *db, const char *sql) {
  sqlite3_stmt *st;
  if (sqlite3_prepare_v2(db, sql, -1, &st, NULL)) return 0;
  int64_t value = sqlite3_step(st) == SQLITE_ROW ? sqlite3_column_int64(st, 0) : 0;
  sqlite3_finalize(st);
  return value;
}

/* This runs after most flushes. A plain pragma compiles ten times as fast as a query of the pragma tables. */
bool sqlite_is_loose(sqlite3 *db) {
  int64_t free_pages = read_pragma(db, "PRAGMA freelist_count");
  if (free_pages <= MAX_IGNORED_PAGES) return false;
  int64_t pages = read_pragma(db, "PRAGMA page_count");
  return pages && free_pages > pages / 4;
}

/* Releases 1 MiB, which takes a few milliseconds. */
static int release_pages(sqlite3 *db) {
  return sqlite3_exec(db, "PRAGMA incremental_vacuum(256)", NULL, NULL, NULL);
}

/* Errors are ignored, because the next write hits them too. */
bool sqlite_shrink(struct sqlite_session *c) {
  if (c->store->target.memory || atomic_load(&c->store->failed)) return false;
  if (!sqlite_is_loose(c->db) ||
      read_pragma(c->db, "PRAGMA auto_vacuum") != AUTO_VACUUM_INCREMENTAL) {
    if (c->shrunk) sqlite_checkpoint(c); /* which truncates the file */
    return c->shrunk = false;
  }
  sqlite_checkpoint_if_long(c);
  return c->shrunk = sqlite_write_beside(c, release_pages) == SQLITE_OK;
}
