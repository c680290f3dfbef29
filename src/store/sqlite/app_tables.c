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

static bool have_same_row(sqlite3_stmt *a, sqlite3_stmt *b) {
  bool is_same = sqlite3_column_count(a) == sqlite3_column_count(b);
  for (int i = 0; is_same && i < sqlite3_column_count(a); i++) {
    int type = sqlite3_column_type(a, i);
    if (type != sqlite3_column_type(b, i)) return false;
    if (type == SQLITE_FLOAT && sqlite3_column_double(a, i) != sqlite3_column_double(b, i))
      return false;
    const void *left = sqlite3_column_blob(a, i), *right = sqlite3_column_blob(b, i);
    is_same = bytes_equal((struct ff_bytes){left, (size_t)sqlite3_column_bytes(a, i)},
                          (struct ff_bytes){right, (size_t)sqlite3_column_bytes(b, i)});
  }
  return is_same;
}

/* Whether the replacement has the table, and starts with the same rows. */
static bool is_preserved(sqlite3 *db, sqlite3 *replacement, const char *table) {
  sqlite3_stmt *own = NULL, *other = NULL;
  char *sql = sqlite3_mprintf("SELECT * FROM \"%w\"", table);
  bool matches = !sqlite3_prepare_v2(db, sql, -1, &own, NULL) &&
                 !sqlite3_prepare_v2(replacement, sql, -1, &other, NULL);
  int code = SQLITE_ERROR;
  while (matches && (code = sqlite3_step(own)) == SQLITE_ROW)
    matches = sqlite3_step(other) == SQLITE_ROW && have_same_row(own, other);
  sqlite3_finalize(own);
  sqlite3_finalize(other);
  sqlite3_free(sql);
  return code == SQLITE_DONE;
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
    if (is_record_table(table) || is_preserved(db, replacement, table)) continue;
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
