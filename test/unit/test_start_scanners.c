/*
 * ff_start_scanners starts the scanners of an engine that was opened without them (OP-5).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

#include <pthread.h>
#include <unistd.h>

enum { RUNS = 6, CALLERS = 4, POLL_US = 10000, POLLS = 6000 };

static struct ff_engine *open_engine(const char *url, bool no_scanners) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine = NULL;
  struct ff_error error;
  options.dev_mode = true;
  options.auto_reclaim_delay_ms = -1; /* so that each run is processed once */
  options.no_scanners = no_scanners;
  if (ff_open(url, &options, &engine, &error) != FF_OK) fail_msg("%s", error.detail);
  return engine;
}

static uint64_t count_processed(struct ff_engine *engine) {
  struct ff_list_scanners_args args = FF_ARGS(list_scanners);
  struct ff_list_scanners_result result;
  uint64_t count = 0;
  assert_int_equal(ff_list_scanners(engine, &args, &result, NULL), FF_OK);
  for (size_t i = 0; i < result.scanners.count; i++) count += result.scanners.items[i].processed;
  ff_clear(&result);
  return count;
}

/* Returns the engine if this call started its scanners. */
static void *start_scanners(void *engine) {
  bool started = true;
  INVARIANT(ff_start_scanners(engine, &started, NULL) == FF_OK);
  return started ? engine : NULL;
}

static void abandon_run(struct ff_engine *engine) {
  struct ff_claim_args args = FF_ARGS(claim);
  args.lane_id = args.worker_id = args.worker_instance_id = ff_text("w");
  args.lease_ttl_ms = 1;
  assert_int_equal(ff_submit(engine, FF_WITH(submit, .lane_id = args.lane_id), NULL, NULL), FF_OK);
  assert_int_equal(ff_claim(engine, &args, NULL, NULL), FF_OK);
}

static void test_one_caller_starts_the_scanners(void **state) {
  struct ff_engine *engine = open_engine(*state, true);
  pthread_t threads[CALLERS];
  int winners = 0;
  for (int i = 0; i < RUNS; i++) abandon_run(engine);
  usleep(5 * POLL_US);
  assert_int_equal(count_processed(engine), 0);
  for (int i = 0; i < CALLERS; i++)
    assert_int_equal(pthread_create(&threads[i], NULL, start_scanners, engine), 0);
  for (int i = 0; i < CALLERS; i++) {
    void *started = NULL;
    pthread_join(threads[i], &started);
    winners += started != NULL;
  }
  assert_int_equal(winners, 1);
  for (int i = 0; i < POLLS && count_processed(engine) < RUNS; i++) usleep(POLL_US);
  assert_true(count_processed(engine) >= RUNS);
  assert_int_equal(ff_shutdown_prepare(engine, 60000, NULL), FF_OK);
  assert_int_equal(ff_start_scanners(engine, NULL, NULL), FF_UNAVAILABLE);
  ff_close(engine);
}

static void test_running_and_read_only_engines(void **state) {
  struct ff_error error;
  bool started = true;
  (void)state;
  struct ff_engine *owner = open_engine("sqlite:start_scanners.db", false);
  struct ff_engine *reader = open_engine("sqlite:start_scanners.db?mode=ro", false);
  assert_null(start_scanners(owner));
  assert_int_not_equal(ff_start_scanners(reader, &started, &error), FF_OK);
  assert_int_equal(error.code, FF_CODE_store_read_only);
  assert_false(started);
  ff_close(reader);
  ff_close(owner);
  unlink("start_scanners.db");
  unlink("start_scanners.db.lock");
}

int main(void) {
  static char sqlite[] = "sqlite::memory:";
  static char sharded[] = "memory:scanners?shards=3";
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_prestate(test_one_caller_starts_the_scanners, sqlite),
      cmocka_unit_test_prestate(test_one_caller_starts_the_scanners, sharded),
      cmocka_unit_test(test_running_and_read_only_engines),
  };
  return cmocka_run_group_tests_name("start scanners", tests, NULL, NULL);
}
