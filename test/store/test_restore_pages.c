/*
 * Restoring a SQLite file page by page is atomic, and gives the same result as restoring record by record.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "flowfabric/flowfabric.h"
#include "test/lib/sqlite_fixture.h"

#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RECORDS = 100, OCTETS = 100000 }; /* enough for several steps */

/* A store, its backups of both kinds, and a restore target. */
struct world {
  struct fixture from, to;
  char pages[256], portable[256], url[256];
  struct buffer before;
};

static enum ff_rc restore(struct world *w, const char *file,
                          bool (*progress)(void *, const struct ff_transfer_progress *),
                          void *user) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  options.progress = progress;
  options.progress_user = user;
  return ff_restore(file, w->url, &options, NULL, &w->to.error);
}

static void save(struct world *w, const char *file, bool portable) {
  char url[256];
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  options.portable = portable;
  snprintf(url, sizeof url, "sqlite:%s", w->from.path);
  if (ff_backup(url, file, &options, NULL, &w->from.error) != FF_OK)
    fail_msg("%s", w->from.error.detail);
}

static int world_open(void **state) {
  static struct world w;
  static char octets[OCTETS];
  *state = &w;
  buffer_init(&w.before);
  fixture_init(&w.from);
  fixture_init(&w.to);
  snprintf(w.pages, sizeof w.pages, "%s/pages", w.from.directory);
  snprintf(w.portable, sizeof w.portable, "%s/portable", w.from.directory);
  snprintf(w.url, sizeof w.url, "sqlite:%s", w.to.path);
  assert_int_equal(fixture_open(&w.from, ""), FF_OK);
  for (uint32_t i = 0; i < RECORDS; i++) {
    struct execution *x = fixture_execution(&w.from, i, 1000 + i);
    const struct event *event = fixture_event(&w.from, x, 1000 + i);
    enum ff_rc rc;
    x->payload = (struct ff_bytes){octets, sizeof octets};
    fixture_insert(&w.from, RECORD_KIND_execution, x);
    assert_int_equal(fixture_apply(&w.from, NULL, 0, &event, 1, &rc), STORE_APPLIED);
  }
  assert_int_equal(fixture_dump(&w.from, &w.before), FF_OK);
  fixture_close(&w.from);
  return 0;
}

static int world_close(void **state) {
  struct world *w = *state;
  buffer_fini(&w->before);
  fixture_fini(&w->from);
  fixture_fini(&w->to);
  return 0;
}

static void assert_restored(struct world *w) {
  struct buffer now;
  char text[64];
  buffer_init(&now);
  assert_int_equal(fixture_open(&w->to, ""), FF_OK);
  assert_int_equal(fixture_dump(&w->to, &now), FF_OK);
  assert_string_equal(now.ptr, w->before.ptr);
  fixture_sql(&w->to, "PRAGMA integrity_check(1)", text, sizeof text);
  assert_string_equal(text, "ok");
  fixture_close(&w->to);
  buffer_fini(&now);
}

static void empty(struct world *w) {
  fixture_fini(&w->to);
  fixture_init(&w->to);
  snprintf(w->url, sizeof w->url, "sqlite:%s", w->to.path);
}

static void both_ways_bring_the_same(void **state) {
  struct world *w = *state;
  save(w, w->pages, false);
  save(w, w->portable, true);
  for (int portable = 0; portable < 2; portable++) {
    const char *file = portable ? w->portable : w->pages;
    if (restore(w, file, NULL, NULL) != FF_OK) fail_msg("%s", w->to.error.detail);
    assert_restored(w);
    assert_int_equal(restore(w, file, NULL, NULL), FF_CONFIG);
    assert_non_null(strstr(w->to.error.detail, "is not empty"));
    empty(w);
  }
}

/* Interrupts the restore while it is copying pages. */
static bool stop(void *kills, const struct ff_transfer_progress *p) {
  if (strcmp(p->phase, "copy") != 0 || p->kind) return true;
  assert_true(p->done < p->total);
  if (kills) raise(SIGKILL);
  return false;
}

static off_t measure_empty_store(void) {
  struct fixture store;
  struct stat st;
  fixture_init(&store);
  assert_int_equal(fixture_open(&store, ""), FF_OK);
  fixture_close(&store);
  assert_int_equal(stat(store.path, &st), 0);
  fixture_fini(&store);
  return st.st_size;
}

/* After a killed or stopped restore, the target is still empty, and engines reject it. */
static void half_of_the_pages_is_no_store(void **state) {
  struct world *w = *state;
  save(w, w->pages, false);
  off_t empty_size = measure_empty_store();
  for (int kills = 0; kills < 2; kills++) {
    struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
    struct ff_engine *engine;
    struct stat st;
    int status;
    pid_t child = fork();
    if (child == 0) _exit(restore(w, w->pages, stop, kills ? w : NULL) == FF_UNAVAILABLE ? 7 : 1);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(kills ? WIFSIGNALED(status) : WIFEXITED(status) && WEXITSTATUS(status) == 7);
    assert_int_equal(ff_open(w->url, &options, &engine, &w->to.error), FF_UNAVAILABLE);
    assert_non_null(strstr(w->to.error.detail, "empty the store and restore again"));
    assert_int_equal(stat(w->to.path, &st), 0);
    assert_int_equal(st.st_size, empty_size);
    empty(w);
  }
}

static bool stop_records(void *user, const struct ff_transfer_progress *p) {
  (void)user;
  return strcmp(p->phase, "copy") != 0;
}

static void half_of_the_records_is_no_store(void **state) {
  struct world *w = *state;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  save(w, w->portable, true);
  assert_int_equal(restore(w, w->portable, stop_records, NULL), FF_UNAVAILABLE);
  assert_int_equal(ff_open(w->url, &options, &engine, &w->to.error), FF_UNAVAILABLE);
  assert_non_null(strstr(w->to.error.detail, "empty the store and restore again"));
}

/* Corruption that affects only an index is not copied. */
static void a_damaged_index_is_made_again(void **state) {
  struct world *w = *state;
  sqlite3 *db;
  save(w, w->pages, false);
  assert_int_equal(sqlite3_open(w->pages, &db), SQLITE_OK);
  assert_int_equal(
      sqlite3_exec(db,
                   "PRAGMA writable_schema=ON;UPDATE sqlite_schema SET rootpage=(SELECT "
                   "min(rootpage) FROM sqlite_schema WHERE type='index' AND tbl_name='event') "
                   "WHERE rowid=(SELECT max(rowid) FROM sqlite_schema WHERE type='index' AND "
                   "tbl_name='execution')",
                   NULL, NULL, NULL),
      SQLITE_OK);
  sqlite3_close(db);
  if (restore(w, w->pages, NULL, NULL) != FF_OK) fail_msg("%s", w->to.error.detail);
  assert_restored(w);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)
  const struct CMUnitTest tests[] = {
      TEST(both_ways_bring_the_same), TEST(half_of_the_pages_is_no_store),
      TEST(half_of_the_records_is_no_store), TEST(a_damaged_index_is_made_again)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
