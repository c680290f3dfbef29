/*
 * The URL parameter `pool` limits the SQLite connections for reads.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

#include <pthread.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH "sqlite_pool.db"

enum { CALLERS = 6, DESCRIPTORS = 256, LOCK_US = 300000 };

static int count_connections(void) {
  struct stat file;
  struct stat other;
  int count = 0;
  assert_int_equal(stat(PATH, &file), 0);
  for (int fd = 0; fd < DESCRIPTORS; fd++)
    count += fstat(fd, &other) == 0 && other.st_dev == file.st_dev && other.st_ino == file.st_ino;
  return count;
}

static void *read_runs(void *engine) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  INVARIANT(ff_query_executions(engine, &args, NULL, NULL) == FF_OK);
  return NULL;
}

/* Without WAL mode, an exclusive lock makes the reads overlap. */
static void test_concurrent_reads_share_the_pool(void **state) {
  struct ff_engine *engine = NULL;
  sqlite3 *outsider = NULL;
  pthread_t threads[CALLERS];
  (void)state;
  assert_int_equal(ff_open("sqlite:" PATH "?wal=0&pool=1", NULL, &engine, NULL), FF_OK);
  ff_close(engine);
  assert_int_equal(ff_open("sqlite:" PATH "?mode=ro&pool=1", NULL, &engine, NULL), FF_OK);
  assert_int_equal(sqlite3_open(PATH, &outsider), SQLITE_OK);
  sqlite3_busy_timeout(outsider, 60000);
  assert_int_equal(sqlite3_exec(outsider, "BEGIN EXCLUSIVE", NULL, NULL, NULL), SQLITE_OK);
  int before = count_connections();
  for (int i = 0; i < CALLERS; i++)
    assert_int_equal(pthread_create(&threads[i], NULL, read_runs, engine), 0);
  usleep(LOCK_US);
  assert_int_equal(sqlite3_exec(outsider, "ROLLBACK", NULL, NULL, NULL), SQLITE_OK);
  for (int i = 0; i < CALLERS; i++) pthread_join(threads[i], NULL);
  assert_in_range(count_connections(), 1, before);
  sqlite3_close(outsider);
  ff_close(engine);
  unlink(PATH);
  unlink(PATH ".lock");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_concurrent_reads_share_the_pool)};
  return cmocka_run_group_tests_name("SQLite pool", tests, NULL, NULL);
}
