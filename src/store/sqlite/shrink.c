/*
 * Returns free pages to the file system, a few at a time, between the other writes of the writer connection.
 *
 * A quarter of the file stays free for future writes. Shrinking needs the pointer maps of auto_vacuum, which cost about
 * 3% on every write, so a file gets them only when it is first rebuilt.
 */
#include "store/sqlite/transaction.h"

#define LOOSE                                                          \
  "SELECT freelist_count>1024 AND freelist_count>page_count/4 " \
  "FROM pragma_freelist_count,pragma_page_count"

static bool is_true(sqlite3 *db, const char *sql) {
  sqlite3_stmt *st;
  if (sqlite3_prepare_v2(db, sql, -1, &st, NULL)) return false;
  bool yes = sqlite3_step(st) == SQLITE_ROW && sqlite3_column_int(st, 0);
  sqlite3_finalize(st);
  return yes;
}

bool sqlite_is_loose(sqlite3 *db) { return is_true(db, LOOSE); }

/* Releases 1 MiB, which takes a few milliseconds. */
static int release_pages(sqlite3 *db) {
  return sqlite3_exec(db, "PRAGMA incremental_vacuum(256)", NULL, NULL, NULL);
}

/* Errors are ignored, because the next write hits them too. */
bool sqlite_shrink(struct sqlite_session *c) {
  if (c->store->target.memory || atomic_load(&c->store->failed)) return false;
  if (!is_true(c->db, LOOSE ",pragma_auto_vacuum WHERE auto_vacuum=2")) {
    if (c->shrunk) sqlite_checkpoint(c); /* which truncates the file */
    return c->shrunk = false;
  }
  sqlite_checkpoint_if_long(c);
  return c->shrunk = sqlite_write_beside(c, release_pages) == SQLITE_OK;
}
