/*
 * The SQLite store returns the space of deleted records to the file system, without losing other data.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "flowfabric/transfer.h"
#include "test/lib/sqlite_fixture.h"

#include <sys/stat.h>
#include <unistd.h>

enum { RECORDS = 300, KEPT_EVERY = 10, OCTETS = 100000 };

static off_t size_of(const struct fixture *f) {
  struct stat st;
  assert_int_equal(stat(f->path, &st), 0);
  return st.st_size;
}

/* Deletes the records that `kept` doesn't select, which leaves the rest scattered over the file. */
static void fill_and_remove(struct fixture *f) {
  static char octets[OCTETS];
  enum ff_rc rc = FF_OK;
  for (uint32_t i = 0; i < RECORDS; i++) {
    struct execution *x = fixture_execution(f, i, 1000 + i);
    x->payload = (struct ff_bytes){octets, sizeof octets};
    fixture_insert(f, RECORD_KIND_execution, x);
  }
  assert_int_equal(sqlite_flush(sqlite_store_of(f->store), &f->error), FF_OK);
  for (uint32_t i = 0; i < RECORDS; i++) {
    struct record_write gone = {RECORD_DELETE, RECORD_KIND_execution,
                                fixture_execution(f, i, 1000 + i), 1};
    if (i % KEPT_EVERY == 0) continue;
    assert_int_equal(fixture_apply(f, &gone, 1, NULL, 0, &rc), STORE_APPLIED);
  }
}

/* A file shrinks once it has been rewritten for the first time. */
static void test_the_file_shrinks(void **state) {
  (void)state;
  struct fixture f;
  struct buffer before, after;
  char url[256], text[64];
  buffer_init(&before);
  buffer_init(&after);
  fixture_init(&f);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  fixture_close(&f);
  snprintf(url, sizeof url, "sqlite:%s", f.path);
  if (ff_compact(url, NULL, NULL, &f.error) != FF_OK) fail_msg("%s", f.error.detail);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  fill_and_remove(&f);
  assert_int_equal(fixture_dump(&f, &before), FF_OK);
  off_t kept = RECORDS / KEPT_EVERY * OCTETS, most = kept + kept / 2 + (6 << 20);
  /* Shrinking takes at most a tenth of the time, so it is slow on a busy machine. */
  for (int i = 0; i < 30000 && size_of(&f) > most; i++) usleep(10000);
  assert_true(size_of(&f) <= most);
  assert_int_equal(fixture_dump(&f, &after), FF_OK);
  assert_string_equal(before.ptr, after.ptr);
  fixture_sql(&f, "PRAGMA integrity_check", text, sizeof text);
  assert_string_equal(text, "ok");
  buffer_fini(&before);
  buffer_fini(&after);
  fixture_fini(&f);
}

/* Creates a file, deletes most of its records, and returns the rest in `held`. */
static void fill_file(struct fixture *f, struct buffer *held, char url[256]) {
  buffer_init(held);
  fixture_init(f);
  assert_int_equal(fixture_open(f, ""), FF_OK);
  fill_and_remove(f);
  assert_int_equal(fixture_dump(f, held), FF_OK);
  snprintf(url, 256, "sqlite:%s", f->path);
}

/* Such a file keeps its size; a backup of it is small, and shrinks later on. */
static void test_backups_are_small(void **state) {
  (void)state;
  struct fixture f;
  struct buffer before, after;
  char url[256], text[64];
  buffer_init(&after);
  fill_file(&f, &before, url);
  snprintf(f.path + strlen(f.path) - 2, 6, "saved");
  for (int in_use = 1; in_use >= 0; in_use--) {
    struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
    options.force = true;
    if (ff_backup(url, f.path, &options, NULL, &f.error) != FF_OK) fail_msg("%s", f.error.detail);
    if (in_use) fixture_close(&f);
  }
  assert_true(size_of(&f) < RECORDS / KEPT_EVERY * OCTETS * 3 / 2);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  assert_int_equal(fixture_dump(&f, &after), FF_OK);
  assert_string_equal(before.ptr, after.ptr);
  fixture_sql(&f, "PRAGMA auto_vacuum", text, sizeof text);
  assert_string_equal(text, "2");
  buffer_fini(&before);
  buffer_fini(&after);
  fixture_fini(&f);
}

/* The same in place, which is rejected while an engine has the file open. */
static void test_a_file_is_written_anew(void **state) {
  (void)state;
  struct ff_transfer_report done = {.size = sizeof done};
  struct fixture f;
  struct buffer before, after;
  char url[256], text[64];
  buffer_init(&after);
  fill_file(&f, &before, url);
  assert_int_not_equal(ff_compact(url, NULL, NULL, &f.error), FF_OK);
  assert_int_equal(f.error.code, FF_CODE_store_busy);
  fixture_close(&f);
  if (ff_compact(url, NULL, &done, &f.error) != FF_OK) fail_msg("%s", f.error.detail);
  assert_int_equal(done.bytes, size_of(&f));
  assert_in_range(done.bytes, 1, RECORDS / KEPT_EVERY * OCTETS * 3 / 2);
  assert_in_range(done.bytes_before, (RECORDS - 1) * OCTETS, UINT32_MAX);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  assert_int_equal(fixture_dump(&f, &after), FF_OK);
  assert_string_equal(before.ptr, after.ptr);
  fixture_sql(&f, "PRAGMA auto_vacuum", text, sizeof text);
  assert_string_equal(text, "2");
  buffer_fini(&before);
  buffer_fini(&after);
  fixture_fini(&f);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_file_shrinks),
                                     cmocka_unit_test(test_backups_are_small),
                                     cmocka_unit_test(test_a_file_is_written_anew)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
