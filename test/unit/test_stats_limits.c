/*
 * The bounds on stored statistics: when rows expire (SS-3), and how many one read may sum. The rows are added directly,
 * because creating them through runs would take 100,000 runs.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "engine/executor/internal.h"
#include "op/stats/stats.h"
#include "op/values/values.h"
#include "store/calls.h"

enum { TASKS = 100, MINUTES = 1000 };
#define START INT64_C(1700006400000) /* the start of a day */
#define DAY (24 * 60)

static int64_t now;

static int64_t read_clock(void *user) {
  (void)user;
  return now;
}

static struct engine *open_engine(const char *url) {
  struct engine_options options = {.manual = true, .open = FF_OPEN_OPTIONS_INIT};
  struct engine *engine;
  struct ff_error error;
  now = START;
  options.open.clock_ms = read_clock;
  options.open.dev_mode = true;
  assert_int_equal(engine_open(ff_text(url), &options, &engine, &error), FF_OK);
  return engine;
}

static void add_minute(struct engine *engine, int minutes_ago, uint32_t tasks) {
  static char names[TASKS][8];
  static struct task_stats rows[TASKS];
  static uint64_t writes;
  struct add_stats_args args = {sizeof args, rows, tasks, ++writes};
  struct add_stats_result result;
  struct ff_error error;
  for (uint32_t i = 0; i < tasks; i++) {
    snprintf(names[i], sizeof names[i], "t%u", i % TASKS);
    rows[i] = (struct task_stats){.task = ff_text(names[i]),
                                  .minutes = 1,
                                  .starts_at = now - minutes_ago * STATS_MINUTE_MS,
                                  .completed = 1};
  }
  assert_int_equal(run_step(engine, OP_add_stats, &args, &result, &error), FF_OK);
}

/* Returns 0 if the read is rejected. */
static uint64_t completed(struct engine *engine, const char *interval, const char *task,
                          struct ff_error *error) {
  struct ff_read_stats_args args = FF_ARGS(read_stats);
  struct ff_read_stats_result stats;
  args.period = ff_text("24h");
  args.interval = ff_text(interval);
  args.task = ff_text(task);
  if (engine_call(engine, OP_read_stats, &args, &stats, error) != FF_OK) return 0;
  uint64_t count = stats.total.completed;
  values_free(stats.memory);
  return count;
}

static void a_read_sums_at_most_100000_rows(void **state) {
  (void)state;
  struct engine *engine = open_engine("memory:");
  struct ff_error error;
  for (int minute = 0; minute < MINUTES; minute++) add_minute(engine, minute, TASKS);
  assert_int_equal(completed(engine, "1m", NULL, &error), 100000);

  add_minute(engine, MINUTES, 1);
  assert_int_equal(completed(engine, "1m", NULL, &error), 0);
  assert_int_equal(error.code, FF_CODE_invalid_input);
  assert_string_equal(error.field, "period");
  assert_non_null(strstr(error.detail, "more than 100000 rows"));
  /* Both remedies that the error suggests work. */
  assert_int_equal(completed(engine, "1h", NULL, &error), 100001);
  assert_int_equal(completed(engine, "1m", "t0", &error), MINUTES + 1);
  engine_close(engine);
}

static uint32_t stored_rows(struct engine *engine, uint32_t minutes) {
  struct task_stats from = {.minutes = minutes};
  struct record_scan scan = {.index = INDEX_stats_by_time, .from = &from, .limit = 10000};
  struct store_session *session;
  struct ff_error error;
  struct arena arena;
  int64_t read_at;
  arena_init(&arena);
  assert_int_equal(store_session_open(engine_store(engine), STORE_READER, &session, &error), FF_OK);
  assert_int_equal(store_fetch(session, &arena, NULL, 0, &scan, 1, &read_at, &error), FF_OK);
  store_session_close(session);
  arena_fini(&arena);
  return scan.count;
}

static void a_write_deletes_expired_rows(void **state) {
  (void)state;
  static const struct {
    int minute;
    uint32_t of_minutes, of_hours, of_six_hours;
  } steps[] = {{DAY, 100, 100, 100},         {DAY + 1, 0, 100, 100},
               {30 * DAY + 59, 0, 100, 100}, {30 * DAY + 60, 0, 0, 100},
               {30 * DAY + 359, 0, 0, 100},  {30 * DAY + 360, 0, 0, 0}};
  static const char *const urls[] = {"memory:expiry", "sqlite::memory:"};
  for (size_t store = 0; store < ARRAY_LEN(urls); store++) {
    struct engine *engine = open_engine(urls[store]);
    add_minute(engine, 0, TASKS);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
      now = START + steps[i].minute * STATS_MINUTE_MS;
      add_minute(engine, 0, 0);
      assert_int_equal(stored_rows(engine, 1), steps[i].of_minutes);
      assert_int_equal(stored_rows(engine, 60), steps[i].of_hours);
      assert_int_equal(stored_rows(engine, 360), steps[i].of_six_hours);
    }
    engine_close(engine);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_write_deletes_expired_rows),
                                     cmocka_unit_test(a_read_sums_at_most_100000_rows)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
