/*
 * Moving a store with an unreadable row fails, and leaves the source and the target as usable as they were.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "flowfabric/flowfabric.h"
#include "test/lib/sqlite_fixture.h"

static struct ff_error error;

static void assert_opens(const char *url) {
  struct ff_engine *engine;
  if (ff_open(url, NULL, &engine, &error) != FF_OK) fail_msg("%s: %s", url, error.detail);
  ff_close(engine);
}

static void change(const char *path, const char *sql) {
  sqlite3 *db;
  assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
  assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
  sqlite3_close(db);
}

static void a_damaged_source_stays_usable(void **state) {
  struct fixture from, to;
  char from_url[300], to_url[300];
  struct ff_engine *engine;
  (void)state;
  fixture_init(&from);
  fixture_init(&to);
  snprintf(from_url, sizeof from_url, "sqlite:%s", from.path);
  snprintf(to_url, sizeof to_url, "sqlite:%s", to.path);
  assert_int_equal(ff_open(from_url, NULL, &engine, &error), FF_OK);
  assert_int_equal(ff_submit(engine, FF_WITH(submit, .execution_kind = ff_text("k")), NULL, &error),
                   FF_OK);
  ff_close(engine);
  change(from.path, "UPDATE execution SET priority='high'");
  assert_int_not_equal(ff_move(from_url, to_url, NULL, NULL, &error), FF_OK);
  assert_int_equal(error.code, FF_CODE_corruption);
  assert_opens(from_url);
  assert_opens(to_url);
  change(from.path, "UPDATE execution SET priority=0");
  assert_int_equal(ff_move(from_url, to_url, NULL, NULL, &error), FF_OK);
  fixture_fini(&from);
  fixture_fini(&to);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_damaged_source_stays_usable)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
