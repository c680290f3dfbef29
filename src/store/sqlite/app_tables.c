/*
 * Compares the application's tables in two SQLite files: see app_tables.h.
 */
#include "store/sqlite/app_tables.h"

#include "store/sqlite/connection.h"

static bool is_record_table(const char *table) {
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (strcmp(record_infos[kind].name, table) == 0) return true;
  return false;
}

static bool is_empty(sqlite3 *db, const char *table) {
  sqlite3_stmt *st = NULL;
  char *sql = sqlite3_mprintf("SELECT 1 FROM \"%w\"", table);
  bool empty = !sqlite3_prepare_v2(db, sql, -1, &st, NULL) && sqlite3_step(st) == SQLITE_DONE;
  sqlite3_finalize(st);
  sqlite3_free(sql);
  return empty;
}

static bool has_table(sqlite3 *db, const char *table) {
  return !sqlite3_table_column_metadata(db, NULL, table, NULL, NULL, NULL, NULL, NULL, NULL);
}

/* SQLite and Litestream recreate their own tables. */
static int find_lost_table(sqlite3 *db, sqlite3 *replacement, char name[APP_TABLE_NAME_MAX]) {
  static const char sql[] =
      "SELECT name FROM sqlite_schema WHERE type='table' AND name<>'meta' "
      "AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_litestream_*'";
  sqlite3_stmt *st;
  int code = sqlite3_prepare_v2(db, sql, -1, &st, NULL);
  if (code) return code;
  while (!name[0] && sqlite3_step(st) == SQLITE_ROW) {
    const char *table = (const char *)sqlite3_column_text(st, 0);
    if (is_record_table(table) || (is_empty(db, table) && has_table(replacement, table))) continue;
    snprintf(name, APP_TABLE_NAME_MAX, "\"%.60s\"", table);
  }
  return sqlite3_finalize(st);
}

enum ff_rc store_sqlite_find_lost_table(struct store *store, struct store *replacement,
                                        char name[APP_TABLE_NAME_MAX], struct ff_error *e) {
  struct sqlite_store *s = sqlite_store_of(store);
  sqlite3 *db, *other;
  name[0] = '\0';
  TRY(sqlite_connect(s, false, &db, e));
  enum ff_rc rc = sqlite_connect(sqlite_store_of(replacement), false, &other, e);
  int code = rc ? SQLITE_OK : find_lost_table(db, other, name);
  if (code) rc = sqlite_error(s, db, code, "list the tables", e);
  sqlite3_close(other);
  sqlite3_close(db);
  return rc;
}
