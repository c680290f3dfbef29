/*
 * On macOS, SQLite flushes the drive's cache only for SQLITE_SYNC_FULL. This test records the flags of
 * every sync at the VFS layer, for each kind of file that a store writes.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"
#include "flowfabric/transfer.h"
#include "store/search_file.h"
#include "test/lib/sqlite_fixture.h"
#include "test/lib/vfs_fault.h"

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

enum kind { DATABASE, WAL, REDO, SEARCH, OTHER, KINDS };
enum {
  RUNS = 40,
  INPUT_BYTES = 64 << 10
}; /* enough for the syncs in the middle of a large write */

static atomic_uint full[KINDS], weak;

static enum kind kind_of(const char *path) {
  const char *end = path ? strrchr(path, '.') : NULL;
  if (!end) return OTHER;
  if (strstr(end, "search")) return SEARCH;
  return strstr(end, "-redo") ? REDO : strstr(end, "-wal") ? WAL : end[3] ? OTHER : DATABASE;
}

static void observe(const char *path, int flags) {
  if ((flags & 0x0f) == SQLITE_SYNC_FULL) {
    full[kind_of(path)]++;
    return;
  }
  weak++;
  fprintf(stderr, "sync with flags %#x: %s\n", (unsigned)flags, path ? path : "(temporary)");
}

static void submit_runs(struct ff_engine *engine) {
  static int submitted;
  static char input[INPUT_BYTES];
  for (size_t i = 0; i < sizeof input; i++) input[i] = (char)hash_mix64(i);
  for (int i = 0; i < RUNS; i++) {
    struct ff_create_execution_args args = FF_ARGS(create_execution);
    struct ff_create_execution_result result;
    char id[64];
    snprintf(id, sizeof id, "{fp:0}:00000000-0000-4000-8000-%012d", ++submitted);
    args.execution_id = ff_text(id);
    args.input_payload = (struct ff_bytes){input, sizeof input};
    assert_int_equal(ff_create_execution(engine, &args, &result, NULL), FF_OK);
    ff_clear(&result);
  }
}

static void use_store(const char *url) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  assert_int_equal(ff_open(url, &options, &engine, NULL), FF_OK);
  submit_runs(engine);
  ff_close(engine);
}

static void write_search_index(const char *directory) {
  struct search_file *index;
  struct ff_error e;
  char path[256];
  bool fresh;
  snprintf(path, sizeof path, "%s/store.db.search", directory);
  assert_int_equal(search_file_open(path, 1, &index, &fresh, &e), FF_OK);
  search_file_close(index);
}

static void test_every_sync_is_full(void **state) {
  struct fixture f;
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report report = {.size = sizeof report};
  char url[256], backup[256], restored[256];
  (void)state;
  fixture_init(&f);
  snprintf(url, sizeof url, "sqlite:%s/store.db", f.directory);
  snprintf(backup, sizeof backup, "%s/backup.db", f.directory);
  snprintf(restored, sizeof restored, "sqlite:%s/restored.db", f.directory);
  vfs_fault_install();
  vfs_fault_observe_syncs(observe);

  use_store(url);
  use_store(url);
  write_search_index(f.directory);
  assert_int_equal(ff_backup(url, backup, &options, &report, NULL), FF_OK);
  assert_int_equal(ff_restore(backup, restored, &options, &report, NULL), FF_OK);
  assert_int_equal(ff_compact(url, &options, &report, NULL), FF_OK);

  vfs_fault_remove();
  fixture_fini(&f);
  assert_int_equal(weak, 0);
  assert_true(full[REDO] >= 2 * RUNS);
  assert_true(full[SEARCH] > 0);
  assert_true(full[WAL] > 0);
  assert_true(full[DATABASE] > 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_sync_is_full)};
  return cmocka_run_group_tests_name("full_sync", tests, NULL, NULL);
}
