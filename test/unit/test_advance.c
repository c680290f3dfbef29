/*
 * The test clock: a month of retries and delays passes at once, but the clock waits for work in progress.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

static struct ff_engine *engine;
static struct ff_error error;

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)

static int64_t now(void) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result;
  OK(ff_server_time_ms(engine, &args, &result, &error));
  return result.now_ms;
}

static uint64_t advance(int64_t by_ms, int64_t wait_ms) {
  struct ff_advance_clock_args args = FF_ARGS(advance_clock);
  struct ff_advance_clock_result result;
  int64_t before = now();
  args.by_ms = (uint64_t)by_ms;
  args.has_wait_ms = wait_ms >= 0;
  args.wait_ms = (uint64_t)wait_ms;
  OK(ff_advance_clock(engine, &args, &result, &error));
  assert_int_equal(result.now_ms, before + by_ms);
  assert_int_equal(now(), before + by_ms);
  return result.stops;
}

/* ---- a worker ---- */

struct worker {
  struct ff_runtime *runtime;
  pthread_t thread;
  int64_t times[16]; /* at which the handler ran */
  atomic_int runs;
  int failures; /* number of failures before it succeeds */
};

static int work(struct ff_job *job, void *user) {
  struct worker *w = user;
  int run = w->runs++;
  assert_true(run < (int)ARRAY_LEN(w->times));
  w->times[run] = now();
  (void)job;
  return run < w->failures;
}

/* Never finishes unless it is cancelled. */
static int hang(struct ff_job *job, void *user) {
  struct worker *w = user;
  w->runs++;
  while (!ff_job_cancelled(job)) usleep(1000);
  return 0;
}

static void *run(void *user) {
  struct worker *w = user;
  struct ff_error problem;
  assert_int_equal(ff_runtime_run(w->runtime, &problem), FF_OK);
  return NULL;
}

static void start(struct worker *w, ff_handler_fn handler, uint32_t jobs) {
  static struct ff_str lanes[] = {{"mail", 4}};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  options.lane_ids = (struct ff_strs){lanes, 1};
  options.max_concurrent = jobs;
  OK(ff_runtime_new(engine, &options, &w->runtime, &error));
  ff_runtime_on(w->runtime, NULL, handler, w);
  assert_int_equal(pthread_create(&w->thread, NULL, run, w), 0);
}

static void stop(struct worker *w) {
  ff_runtime_stop(w->runtime, 0);
  pthread_join(w->thread, NULL);
  ff_runtime_free(w->runtime);
}

/* ---- work ---- */

static struct ff_id submit(int64_t delay_ms, const char *policy) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text("mail");
  args.delay_ms = (uint64_t)delay_ms;
  args.policy = ff_text(policy);
  OK(ff_submit(engine, &args, &result, &error));
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static void assert_state(struct ff_id id, enum ff_public_state state, uint32_t attempts) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result result;
  args.execution_id = ff_text(id.text);
  OK(ff_describe_execution(engine, &args, &result, &error));
  assert_int_equal(result.execution.public_state, state);
  assert_int_equal(result.execution.total_attempt_count, attempts);
  ff_clear(&result);
}

static int open_engine(void **state) {
  (void)state;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.retention_ms = 365 * DAY;
  setenv("FF_TEST_CLOCK", "1", 1);
  OK(ff_open("memory:advance", &options, &engine, &error));
  unsetenv("FF_TEST_CLOCK");
  return 0;
}

static int close_engine(void **state) {
  (void)state;
  ff_close(engine);
  return 0;
}

/* ---- tests ---- */

static void stands_still(void **state) {
  (void)state;
  int64_t before = now();
  usleep(20000);
  assert_int_equal(now(), before);
  assert_int_equal(advance(90 * DAY, -1), 0);
}

/* The worker starts just as the clock advances, so the clock must wait for it. */
static void month_of_retries(void **state) {
  struct worker w = {.failures = 5};
  (void)state;
  int64_t begin = now();
  struct ff_id retried =
      submit(0,
             "{\"retry_policy\":{\"max_retries\":5,\"backoff\":{\"type\":\"exponential\","
             "\"initial_delay_ms\":3600000,\"max_delay_ms\":864000000,\"multiplier\":5}}}");
  struct ff_id later = submit(30 * DAY, NULL);
  start(&w, work, 1);
  assert_int_equal(advance(29 * DAY, -1), 5);
  assert_state(retried, FF_public_state_completed, 6);
  assert_state(later, FF_public_state_delayed, 0);
  advance(DAY, -1);
  assert_state(later, FF_public_state_completed, 1);
  const int64_t hours[] = {0, 1, 6, 31, 156, 396};
  for (size_t i = 0; i < ARRAY_LEN(hours); i++)
    assert_int_equal(w.times[i], begin + hours[i] * HOUR);
  assert_int_equal(w.times[6], begin + 30 * DAY);
  stop(&w);
}

static void many_at_one_instant(void **state) {
  struct ff_id ids[12];
  struct worker w = {0};
  (void)state;
  start(&w, work, 3);
  for (size_t i = 0; i < ARRAY_LEN(ids); i++) ids[i] = submit(HOUR, NULL);
  assert_int_equal(advance(HOUR, -1), 1);
  for (size_t i = 0; i < ARRAY_LEN(ids); i++) assert_state(ids[i], FF_public_state_completed, 1);
  stop(&w);
}

/* The lease lasts 30 s, and the attempt may take ten minutes. */
static void handler_that_hangs(void **state) {
  struct worker w = {0};
  (void)state;
  struct ff_id id = submit(0,
                           "{\"timeout_policy\":{\"attempt_timeout_ms\":600000},"
                           "\"retry_policy\":{\"max_retries\":0}}");
  start(&w, hang, 1);
  while (!w.runs) usleep(1000); /* the clock waits only a second for a worker to come */
  advance(9 * MINUTE, 6000);
  assert_state(id, FF_public_state_active, 1);
  advance(DAY, 6000); /* a silent worker counts as alive for this long */
  assert_state(id, FF_public_state_expired, 1);
  assert_int_equal(w.runs, 1);
  stop(&w);
}

static void claim(struct ff_claim_task_result *result) {
  static struct ff_str lanes[] = {{"mail", 4}};
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  args.lane_ids = (struct ff_strs){lanes, 1};
  args.worker_id = args.worker_instance_id = ff_text("by-hand");
  args.lease_ttl_ms = 30000;
  OK(ff_claim_task(engine, &args, result, &error));
  assert_int_equal(result->outcome, FF_outcome_claimed);
}

static void worker_that_died(void **state) {
  struct ff_claim_task_result first, second;
  (void)state;
  submit(0, NULL);
  claim(&first);
  advance(MINUTE, 0);
  claim(&second);
  assert_string_equal(second.task.execution_id.text, first.task.execution_id.text);
  assert_int_equal(second.task.attempt_index, 1);
  struct ff_complete_args args = FF_ARGS(complete);
  args.handle = second.task.handle;
  OK(ff_complete(engine, &args, NULL, &error));
  ff_clear(&first);
  ff_clear(&second);
}

/* ---- a registered worker that is slow to claim ---- */

static void *claim_late(void *claimed_at) {
  struct ff_claim_task_result held;
  int64_t begin = *(int64_t *)claimed_at;
  while (now() == begin) usleep(1000);
  usleep(1500000); /* longer than the second that any worker has */
  claim(&held);
  *(int64_t *)claimed_at = now();
  OK(ff_complete(engine, FF_WITH(complete, .handle = held.task.handle), NULL, &error));
  ff_clear(&held);
  return NULL;
}

static void discard(void *user, enum ff_rc rc, void *result, const struct ff_error *problem) {
  (void)user, (void)rc, (void)result, (void)problem;
}

/* Hangs up a claim before it waits, as a worker may when it replaces its claim. This is a callback,
 * so the engine's thread cannot run the claim in between. */
static void abandon_claim(void *is_done, enum ff_rc rc, struct ff_ping_result *result,
                          const struct ff_error *problem) {
  static struct ff_str lanes[] = {{"other", 5}};
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  (void)rc, (void)result, (void)problem;
  args.lane_ids = (struct ff_strs){lanes, 1};
  args.worker_id = args.worker_instance_id = ff_text("by-hand");
  args.lease_ttl_ms = 30000;
  args.max_wait_ms = 30000;
  const struct ff_operation *op = ff_operation_find(ff_text("claim_task"));
  assert_int_equal(ff_call_async(engine, op, &args, discard, lanes, NULL), FF_OK);
  assert_false(ff_end_wait(engine, lanes));
  atomic_store((atomic_bool *)is_done, true);
}

static void slow_worker(void **state) {
  struct ff_str id = ff_text("by-hand");
  struct ff_ping_args ping = FF_ARGS(ping);
  (void)state;
  OK(ff_register_tasks(engine,
                       FF_WITH(register_tasks, .worker_instance_id = id, .liveness_ttl_ms = DAY),
                       NULL, &error));
  for (int with_abandoned_claim = 0; with_abandoned_claim < 2; with_abandoned_claim++) {
    int64_t begin = now(), claimed_at = begin;
    pthread_t thread;
    atomic_bool is_ready = !with_abandoned_claim;
    if (!is_ready) OK(ff_ping_async(engine, &ping, abandon_claim, &is_ready, &error));
    while (!is_ready) usleep(1000);
    submit(MINUTE, NULL);
    assert_int_equal(pthread_create(&thread, NULL, claim_late, &claimed_at), 0);
    advance(HOUR, 60000);
    pthread_join(thread, NULL);
    assert_int_equal(claimed_at, begin + MINUTE);
  }
  OK(ff_retire_worker(engine, FF_WITH(retire_worker, .worker_instance_id = id, .crashed = true),
                      NULL, &error));
}

static void *advance_far(void *user) {
  struct ff_error problem; /* may lose against the other thread */
  (void)user;
  while (ff_advance_clock(
             engine, FF_WITH(advance_clock, .by_ms = DAY, .has_wait_ms = true, .wait_ms = 60000),
             NULL, &problem) != FF_OK)
    assert_int_equal(problem.code, FF_CODE_resource_exhausted);
  return NULL;
}

static void assert_rejected(int64_t by_ms, int64_t to, int64_t wait_ms, enum ff_code code,
                            const char *field) {
  struct ff_advance_clock_args args = FF_ARGS(advance_clock);
  struct ff_advance_clock_result result;
  int64_t before = now();
  args.by_ms = (uint64_t)by_ms;
  args.to = to;
  args.has_wait_ms = true;
  args.wait_ms = (uint64_t)wait_ms;
  assert_int_not_equal(ff_advance_clock(engine, &args, &result, &error), FF_OK);
  assert_int_equal(error.code, code);
  assert_string_equal(error.field, field);
  assert_int_equal(now(), before);
}

static void refusals(void **state) {
  struct ff_advance_clock_args args = FF_ARGS(advance_clock);
  struct ff_claim_task_result held;
  pthread_t other;
  (void)state;
  assert_rejected(0, 0, 0, FF_CODE_invalid_input, "by_ms");
  assert_rejected(1, now() + 1, 0, FF_CODE_invalid_input, "by_ms");
  assert_rejected(-1, 0, 0, FF_CODE_invalid_input, "by_ms");
  assert_rejected(0, now() - 1, 0, FF_CODE_invalid_input, "to");
  assert_rejected(0, -1, 0, FF_CODE_invalid_input, "to");
  assert_rejected(0, INT64_MAX, 0, FF_CODE_invalid_input, "to");
  assert_rejected(1, 0, 3600001, FF_CODE_invalid_input, "wait_ms");
  submit(0, NULL);
  claim(&held); /* so that the next call takes its time */
  assert_int_equal(pthread_create(&other, NULL, advance_far, NULL), 0);
  args.to = now();
  args.has_wait_ms = true; /* don't wait, and leave the clock to the other thread */
  while (ff_advance_clock(engine, &args, NULL, &error) == FF_OK) usleep(1000);
  assert_int_equal(error.code, FF_CODE_resource_exhausted);
  OK(ff_complete(engine, FF_WITH(complete, .handle = held.task.handle), NULL, &error));
  pthread_join(other, NULL);
  ff_clear(&held);
}

static int64_t noon(void *user) { return (void)user, INT64_C(1700000000000); }

static void who_has_none(void **state) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *other;
  (void)state;
  options.dev_mode = true;
  setenv("FF_TEST_CLOCK", "1", 1);
  assert_int_equal(ff_open("sqlite:advance.db", &options, &other, &error), FF_CONFIG);
  assert_string_equal(error.field, "FF_TEST_CLOCK");
  assert_int_not_equal(access("advance.db", F_OK), 0);
  options.clock_ms = noon;
  assert_int_equal(ff_open("memory:other", &options, &other, &error), FF_CONFIG);
  assert_string_equal(error.field, "FF_TEST_CLOCK");
  setenv("FF_TEST_CLOCK", "0", 1);
  options.clock_ms = NULL;
  OK(ff_open("memory:other", &options, &other, &error));
  unsetenv("FF_TEST_CLOCK");
  assert_int_equal(ff_advance_clock(other, FF_WITH(advance_clock, .by_ms = 1), NULL, &error),
                   FF_UNAVAILABLE);
  assert_non_null(strstr(error.detail, "FF_TEST_CLOCK=1"));
  ff_close(other);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(stands_still),
      cmocka_unit_test(month_of_retries),
      cmocka_unit_test(many_at_one_instant),
      cmocka_unit_test(handler_that_hangs),
      cmocka_unit_test(worker_that_died),
      cmocka_unit_test(slow_worker),
      cmocka_unit_test(refusals),
      cmocka_unit_test(who_has_none),
  };
  return cmocka_run_group_tests(tests, open_engine, close_engine);
}
