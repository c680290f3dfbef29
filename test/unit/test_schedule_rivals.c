/*
 * Two engines on one store, and thousands of schedules that are due at one instant: each has one
 * run (SC-1).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/engine.h"

#include <pthread.h>
#include <stdatomic.h>

#ifdef __SANITIZE_ADDRESS__
#define SCHEDULES 2000
#else
#define SCHEDULES 10000
#endif
#define PAGE 1000

static _Atomic int64_t now = 1700000000000;
static struct engine *engines[3];

static int64_t read_clock(void *user) {
  (void)user;
  return atomic_load(&now);
}

static void open_engines(const char *url, int count) {
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .manual = true};
  struct ff_error error;
  options.open.clock_ms = read_clock;
  options.open.dev_mode = true;
  for (int i = 0; i < count; i++)
    assert_int_equal(engine_open(ff_text(url), &options, &engines[i], &error), FF_OK);
}

static void close_engines(int count) {
  for (int i = 0; i < count; i++) engine_close(engines[i]);
}

static void call(enum op_id op, const void *args, void *result) {
  struct ff_error error = {0};
  if (engine_call(engines[0], op, args, result, &error) != FF_OK)
    fail_msg("%s: %s %s", op_infos[op].name, ff_code_name(error.code), error.detail);
}

static void put_all(void) {
  for (int i = 0; i < SCHEDULES; i++) {
    struct ff_put_schedule_args args = FF_ARGS(put_schedule);
    struct ff_put_schedule_result result;
    char name[16];
    snprintf(name, sizeof name, "s%05d", i);
    args.name = ff_text(name);
    args.expression = ff_text("@hourly");
    call(OP_put_schedule, &args, &result);
    ff_clear(&result);
  }
}

static void *do_due_work(void *user) {
  while (engine_step(user, atomic_load(&now))) {
  }
  return NULL;
}

static void assert_all_ran(uint64_t runs) {
  struct ff_list_schedules_args args = FF_ARGS(list_schedules);
  char cursor[300] = "";
  size_t seen = 0;
  args.limit = PAGE;
  do {
    struct ff_list_schedules_result page;
    args.cursor = ff_text(cursor);
    call(OP_list_schedules, &args, &page);
    for (size_t i = 0; i < page.schedules.count; i++)
      assert_int_equal(page.schedules.items[i].run_count, runs);
    seen += page.schedules.count;
    snprintf(cursor, sizeof cursor, TEXT_FMT, TEXT_ARG(page.next_cursor));
    ff_clear(&page);
  } while (cursor[0]);
  assert_int_equal(seen, SCHEDULES);
}

static size_t executions(void) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  char cursor[300] = "";
  size_t seen = 0;
  args.limit = PAGE;
  do {
    struct ff_query_executions_result page;
    args.cursor = ff_text(cursor);
    call(OP_query_executions, &args, &page);
    seen += page.executions.count;
    snprintf(cursor, sizeof cursor, TEXT_FMT, TEXT_ARG(page.next_cursor));
    ff_clear(&page);
  } while (cursor[0]);
  return seen;
}

static void each_has_one_run(void **state) {
  pthread_t threads[2];
  (void)state;
  open_engines("memory:rivals", 2);
  put_all();
  for (int i = 0; i < 2; i++) do_due_work(engines[i]); /* nothing is due */
  assert_int_equal(executions(), 0);
  atomic_fetch_add(&now, 3600000);
  int64_t began_us = clock_monotonic_us();
  for (int i = 0; i < 2; i++)
    assert_int_equal(pthread_create(&threads[i], NULL, do_due_work, engines[i]), 0);
  for (int i = 0; i < 2; i++) pthread_join(threads[i], NULL);
  print_message("%d runs in %lld ms\n", SCHEDULES,
                (long long)(clock_monotonic_us() - began_us) / 1000);
  assert_all_ran(1);
  assert_int_equal(executions(), SCHEDULES);
  /* Setting the clock back must not fire any of them again. */
  atomic_fetch_sub(&now, 1800000);
  for (int i = 0; i < 2; i++) do_due_work(engines[i]);
  atomic_fetch_add(&now, 1800000);
  for (int i = 0; i < 2; i++) do_due_work(engines[i]);
  assert_int_equal(executions(), SCHEDULES);
  close_engines(2);
}

/* ---- concurrent puts of one definition ---- */

static struct ff_put_schedule_args daily(const char *name) {
  struct ff_put_schedule_args args = FF_ARGS(put_schedule);
  args.name = ff_text(name);
  args.expression = ff_text("30 2 * * *");
  args.zone = ff_text("Europe/Berlin");
  args.missed = FF_schedule_missed_all;
  return args;
}

struct putter {
  struct engine *engine;
  pthread_t thread;
  uint8_t outcome;
};

static void *put_daily(void *user) {
  struct putter *p = user;
  struct ff_put_schedule_args args = daily("daily");
  struct ff_put_schedule_result result;
  struct ff_error error;
  if (engine_call(p->engine, OP_put_schedule, &args, &result, &error) == FF_OK)
    p->outcome = result.outcome;
  return NULL;
}

static void one_of_three_makes_it(void **state) {
  struct putter putters[3] = {{0}};
  int made = 0, there = 0;
  (void)state;
  open_engines("memory:putters", 3);
  for (int i = 0; i < 3; i++) {
    putters[i].engine = engines[i];
    assert_int_equal(pthread_create(&putters[i].thread, NULL, put_daily, &putters[i]), 0);
  }
  for (int i = 0; i < 3; i++) {
    pthread_join(putters[i].thread, NULL);
    made += putters[i].outcome == FF_outcome_created;
    there += putters[i].outcome == FF_outcome_already_set;
  }
  assert_int_equal(made, 1);
  assert_int_equal(there, 2);
  close_engines(3);
}

/* ---- downtime across both DST transitions ---- */

static void months_are_made_up_for(void **state) {
  const int64_t march = 1805544000000, november = 1825848000000; /* 2027-03-20, -11-10, 12:00Z */
  struct ff_put_schedule_args args = daily("daily");
  struct ff_put_schedule_result put;
  struct ff_get_schedule_args get = FF_ARGS(get_schedule);
  struct ff_get_schedule_result found;
  (void)state;
  atomic_store(&now, march);
  open_engines("memory:months", 1);
  call(OP_put_schedule, &args, &put);
  atomic_store(&now, november);
  do_due_work(engines[0]);
  get.name = ff_text("daily");
  call(OP_get_schedule, &get, &found);
  assert_int_equal(found.schedule.run_count, 1);
  assert_int_equal(found.schedule.waiting, (november - march) / 86400000 - 1);
  assert_int_equal(found.schedule.run_at, march + 13 * 3600000 + 30 * 60000); /* in winter */
  ff_clear(&found);
  close_engines(1);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(each_has_one_run),
                                     cmocka_unit_test(one_of_three_makes_it),
                                     cmocka_unit_test(months_are_made_up_for)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
