/*
 * Schedules under a test clock: every DST transition (SC-2), a whole year, and catching up after downtime.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/time/zone.h"
#include "flowfabric/flowfabric.h"

static struct ff_engine *engine;
static struct ff_error error;

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)

/* ---- the clock ---- */

static int64_t at(int64_t year, unsigned month, unsigned day, int hour, int minute) {
  return ((date_to_days((struct date){year, month, day}) * 24 + hour) * 60 + minute) * 60000;
}

static int64_t now(void) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result;
  OK(ff_server_time_ms(engine, &args, &result, &error));
  return result.now_ms;
}

static void open_engine_at(int64_t time) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  char text[32];
  snprintf(text, sizeof text, "%lld", (long long)time);
  setenv("FF_TEST_CLOCK", text, 1);
  OK(ff_open("memory:", &options, &engine, &error));
  assert_int_equal(now(), time);
}

/* These tests have no workers for the clock to wait for. */
static void go_to(int64_t time) {
  struct ff_advance_clock_args args = FF_ARGS(advance_clock);
  struct ff_advance_clock_result result;
  args.to = time;
  args.has_wait_ms = true;
  OK(ff_advance_clock(engine, &args, &result, &error));
}

/* ---- schedules ---- */

static void put(const char *name, const char *expression, const char *zone,
                enum ff_schedule_overlap overlap) {
  struct ff_put_schedule_args args = FF_ARGS(put_schedule);
  struct ff_put_schedule_result result;
  args.name = ff_text(name);
  args.expression = ff_text(expression);
  args.zone = ff_text(zone);
  args.overlap = (uint8_t)overlap;
  OK(ff_put_schedule(engine, &args, &result, &error));
  ff_clear(&result);
}

static void drop(const char *name) {
  struct ff_delete_schedule_args args = FF_ARGS(delete_schedule);
  struct ff_delete_schedule_result result;
  args.name = ff_text(name);
  OK(ff_delete_schedule(engine, &args, &result, &error));
  assert_int_equal(result.outcome, FF_outcome_deleted);
}

static uint64_t runs_of(const char *name, int64_t *last) {
  struct ff_get_schedule_args args = FF_ARGS(get_schedule);
  struct ff_get_schedule_result result;
  args.name = ff_text(name);
  OK(ff_get_schedule(engine, &args, &result, &error));
  uint64_t count = result.schedule.run_count;
  *last = result.schedule.run_at;
  ff_clear(&result);
  return count;
}

/* ---- DST transitions ---- */

struct day {
  const char *expression, *zone;
  int64_t from, until;
  uint64_t runs;
  int64_t last;
};

/* The days overlap and a clock only goes forward, so each day gets an engine of its own. */
static void check_day(const struct day *d) {
  int64_t last;
  open_engine_at(d->from);
  put("day", d->expression, d->zone, FF_schedule_overlap_allow);
  go_to(d->until);
  uint64_t runs = runs_of("day", &last);
  if (runs != d->runs || last != d->last)
    fail_msg("%s %s: %llu runs, the last at %lld; expected %llu, the last at %lld", d->expression,
             d->zone ? d->zone : "", (unsigned long long)runs, (long long)last,
             (unsigned long long)d->runs, (long long)d->last);
  drop("day");
  ff_close(engine);
}

static void clocks_are_changed(void **state) {
  (void)state;
  const struct day days[] = {
      {"30 2 * * *", "Europe/Berlin", at(2021, 3, 27, 12, 0), at(2021, 3, 28, 12, 0), 1,
       at(2021, 3, 28, 1, 0)},
      {"*/15 2 * * *", "Europe/Berlin", at(2021, 3, 27, 12, 0), at(2021, 3, 28, 12, 0), 1,
       at(2021, 3, 28, 1, 0)},
      {"0 * * * *", "Europe/Berlin", at(2021, 3, 27, 22, 59), at(2021, 3, 28, 21, 59), 23,
       at(2021, 3, 28, 21, 0)},
      {"0 0 * * *", "America/Santiago", at(2021, 9, 4, 12, 0), at(2021, 9, 5, 12, 0), 1,
       at(2021, 9, 5, 4, 0)},
      {"0 0 13 * 5", NULL, at(2021, 8, 31, 12, 0), at(2021, 9, 30, 12, 0), 5,
       at(2021, 9, 24, 0, 0)},
      {"15 2 * * *", "Australia/Lord_Howe", at(2021, 10, 2, 12, 0), at(2021, 10, 3, 12, 0), 1,
       at(2021, 10, 2, 15, 30)},
      {"30 2 * * *", "Europe/Berlin", at(2021, 10, 30, 12, 0), at(2021, 10, 31, 12, 0), 1,
       at(2021, 10, 31, 0, 30)},
      {"0 * * * *", "Europe/Berlin", at(2021, 10, 30, 21, 59), at(2021, 10, 31, 22, 59), 25,
       at(2021, 10, 31, 22, 0)},
      {"30 1 * * *", "America/New_York", at(2021, 11, 6, 12, 0), at(2021, 11, 7, 12, 0), 1,
       at(2021, 11, 7, 5, 30)},
      {"0 0 * * *", "America/Havana", at(2021, 11, 6, 12, 0), at(2021, 11, 7, 12, 0), 1,
       at(2021, 11, 7, 4, 0)},
  };
  size_t checked = 0;
  for (; checked < sizeof days / sizeof days[0]; checked++) check_day(&days[checked]);
  assert_int_equal(checked, 10);
}

static void a_year_is_over_at_once(void **state) {
  int64_t last, began = at(2021, 1, 1, 0, 30);
  (void)state;
  open_engine_at(began);
  put("hourly", "@hourly", "Europe/Berlin", FF_schedule_overlap_allow);
  put("skips", "@daily", NULL, FF_schedule_overlap_skip);
  go_to(began + INT64_C(365) * 86400000);
  assert_int_equal(runs_of("hourly", &last), 365 * 24);
  /* The first run is still unfinished. */
  assert_int_equal(runs_of("skips", &last), 1);
  drop("hourly");
  drop("skips");
  ff_close(engine);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(clocks_are_changed),
      cmocka_unit_test(a_year_is_over_at_once),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
