/*
 * What a C task does with calls outside steps, changed lists of children, and work that its handler leaves unfinished.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)
enum { HOUR_MS = 3600000, WEEK_MS = 7 * 24 * HOUR_MS };

static struct ff_engine *engine;
static struct ff_error error;
static struct ff_runtime *runtime;
static pthread_t worker;
static struct ff_id run_id;
/* The worker has one thread, and a test reads these only after it has stopped. */
static int invocations;
static char effects[256];

static struct ff_bytes bytes(const char *text) { return (struct ff_bytes){text, strlen(text)}; }

static void record_effect(char effect) { effects[strlen(effects)] = effect; }

/* Records the first byte of its input, and fails for `!`. */
static int item(struct ff_job *job, void *user) {
  char first = *(const char *)ff_job_task(job)->input_payload.ptr;
  (void)user;
  if (!ff_job_sleep(job, "work", 1000 + (uint64_t)first)) return 0;
  record_effect(first);
  return first == '!';
}

static void *run_worker(void *unused) {
  if (ff_runtime_run(runtime, NULL) != FF_OK) abort();
  return unused;
}

static void advance(uint64_t ms) {
  OK(ff_advance_clock(engine,
                      FF_WITH(advance_clock, .by_ms = ms, .has_wait_ms = true, .wait_ms = HOUR_MS),
                      NULL, &error));
}

static enum ff_run_status status_of_run(void) {
  struct ff_read_run_history_result result;
  OK(ff_read_run_history(engine, FF_WITH(read_run_history, .execution_id = ff_text(run_id.text)),
                         &result, &error));
  enum ff_run_status status = result.page.status;
  ff_clear(&result);
  return status;
}

static void start_run(ff_handler_fn handler) {
  struct ff_open_options store = FF_OPEN_OPTIONS_INIT;
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_submit_result result;
  memset(effects, 0, sizeof effects);
  invocations = 0;
  options.claim_wait_ms = 20;
  options.lease_ttl_ms = 24 * (uint64_t)HOUR_MS;
  OK(ff_open("memory:", &store, &engine, &error));
  OK(ff_runtime_new(engine, &options, &runtime, &error));
  OK(ff_runtime_task(runtime, FF_TASK(.name = "job", .run = handler, .retries = 3), &error));
  OK(ff_runtime_task(runtime, FF_TASK(.name = "item", .run = item), &error));
  OK(ff_submit(engine, FF_WITH(submit, .execution_kind = ff_text("job")), &result, &error));
  run_id = result.execution_id;
  ff_clear(&result);
  assert_int_equal(pthread_create(&worker, NULL, run_worker, NULL), 0);
  while (status_of_run() == FF_run_status_queued) usleep(1000);
}

static void expect_end(enum ff_run_status expected, const char *expected_effects) {
  enum ff_run_status status = status_of_run();
  ff_runtime_stop(runtime, UINT32_MAX);
  pthread_join(worker, NULL);
  ff_runtime_free(runtime);
  ff_close(engine);
  assert_string_equal(effects, expected_effects);
  assert_int_equal(status, expected);
}

static void expect_run(ff_handler_fn handler, enum ff_run_status status, const char *expected) {
  start_run(handler);
  advance(3 * (uint64_t)HOUR_MS);
  expect_end(status, expected);
}

/* ---- calls outside steps ---- */

static struct ff_submit_args item_with(const char *input) {
  struct ff_submit_args args = FF_ARGS(submit);
  args.execution_kind = ff_text("item");
  args.input_payload = bytes(input);
  return args;
}

static int sleep_twice(struct ff_job *job) {
  return !ff_job_sleep(job, "first", HOUR_MS) || !ff_job_sleep(job, "second", HOUR_MS);
}

static int submits_items(struct ff_job *job, void *user) {
  static struct ff_id first_id;
  char stamped[40], row[] = {(char)('1' + invocations), '\0'},
                    next_row[] = {(char)(row[0] + 1), '\0'};
  struct ff_submit_result result;
  (void)user;
  snprintf(stamped, sizeof stamped, "0 at %lld", (long long)time(NULL) + invocations);
  struct ff_submit_args single = item_with(stamped), rows[] = {item_with(row), item_with(next_row)};
  if (ff_submit(engine, &single, &result, NULL)) return 1;
  if (!invocations++) first_id = result.execution_id;
  if (strcmp(first_id.text, result.execution_id.text) != 0) record_effect('?');
  ff_clear(&result);
  if (ff_submit_many(engine, FF_WITH(submit_many, .items = {rows, 2}), NULL, NULL)) return 1;
  return sleep_twice(job);
}

static void a_replay_sends_only_new_submissions(void **state) {
  (void)state;
  expect_run(submits_items, FF_run_status_completed, "01234");
}

static int signals_itself(struct ff_job *job, void *user) {
  (void)user;
  if (ff_send_signal(
          engine,
          FF_WITH(send_signal, .execution_id = ff_text(ff_job_task(job)->execution_id.text),
                  .name = ff_text("ping"), .payload = bytes("1")),
          NULL, NULL) ||
      !ff_job_sleep(job, "nap", 1000))
    return 1;
  for (const char *key = "ab"; *key; key++) {
    struct ff_step_run *wait = NULL;
    if (!ff_job_wait(job,
                     FF_WITH(await_step, .name = ff_text("ping"), .signal = ff_text("ping"),
                             .key = ff_text(key), .wait_ms = 1000),
                     &wait))
      return 0;
    if (key[0] == 'b') record_effect(wait->done ? 'y' : 'n');
  }
  return 0;
}

static void a_replay_does_not_repeat_a_signal(void **state) {
  (void)state;
  expect_run(signals_itself, FF_run_status_completed, "n");
}

static int changes_its_submission(struct ff_job *job, void *user) {
  struct ff_submit_args args = item_with(invocations++ ? "b" : "a");
  (void)user;
  (void)!ff_submit(engine, &args, NULL, NULL);
  return sleep_twice(job);
}

static void a_changed_submission_fails_the_run(void **state) {
  (void)state;
  expect_run(changes_its_submission, FF_run_status_failed, "a");
}

/* ---- children ---- */

static bool start_item(struct ff_job *job, const char *key, const char *input) {
  return ff_job_start(job,
                      FF_WITH(start_child, .name = ff_text("item"), .key = ff_text(key),
                              .execution_kind = ff_text("item"), .input_payload = bytes(input)),
                      NULL);
}

static int swaps_inputs(struct ff_job *job, void *user) {
  bool is_first = !invocations++;
  (void)user;
  return !(start_item(job, "0", is_first ? "a" : "b") &&
           start_item(job, "1", is_first ? "b" : "a") && ff_job_join(job, 0));
}

static int omits_its_child(struct ff_job *job, void *user) {
  (void)user;
  return !((invocations++ || start_item(job, "0", "!")) && ff_job_join(job, 0));
}

static void a_parent_accounts_for_every_child(void **state) {
  (void)state;
  expect_run(swaps_inputs, FF_run_status_failed, "ab");
  expect_run(omits_its_child, FF_run_status_failed, "!");
}

/* ---- loops of steps ---- */

static const char *const keys[] = {"a", "b"};

static int breaks_after_saving(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  for (size_t i = 0; i < ARRAY_LEN(keys); i++)
    if (ff_job_step(job, "send", keys[i], &step)) {
      record_effect(keys[i][0]);
      ff_step_save(step, bytes(""));
    }
  return 0;
}

static int reuses_the_buffer_of_its_key(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  for (char key[] = "a"; key[0] < 'c'; key[0]++)
    if (ff_job_step(job, "send", key, &step)) {
      record_effect(key[0]);
      ff_step_save(step, bytes(""));
    }
  return 0;
}

static int returns_without_saving(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  if (ff_job_step(job, "send", NULL, &step)) record_effect('a');
  return 0;
}

static int waits_without_saving(struct ff_job *job, void *user) {
  return returns_without_saving(job, user) || sleep_twice(job);
}

static void leaving_a_loop_loses_and_repeats_no_step(void **state) {
  (void)state;
  expect_run(breaks_after_saving, FF_run_status_completed, "ab");
  expect_run(reuses_the_buffer_of_its_key, FF_run_status_failed, "a");
  expect_run(returns_without_saving, FF_run_status_failed, "a");
  expect_run(waits_without_saving, FF_run_status_failed, "a");
}

/* ---- timeouts and progress ---- */

static int fails_after_a_timeout(struct ff_job *job, void *user) {
  bool is_approved;
  (void)user;
  if (!ff_job_approval(job, "ship", "Ship?", HOUR_MS, &is_approved)) return 0;
  record_effect('t');
  return !is_approved;
}

static void a_timeout_is_final_and_a_retry_waits_again(void **state) {
  (void)state;
  start_run(fails_after_a_timeout);
  advance(3 * (uint64_t)HOUR_MS);
  OK(ff_replay_execution(engine, FF_WITH(replay_execution, .execution_id = ff_text(run_id.text)),
                         NULL, &error));
  advance(1000);
  expect_end(FF_run_status_awaiting_approval, "t");
}

static int reports_progress(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  if (ff_job_progress(job, 10, "loading", NULL)) return 1;
  while (ff_job_step(job, "load", NULL, &step))
    if (!ff_job_progress(job, 60, "loaded", NULL)) ff_step_save(step, bytes(""));
  return !ff_job_sleep(job, "nap", HOUR_MS) || !ff_job_sleep(job, "rest", WEEK_MS);
}

static void a_replay_does_not_lower_the_progress(void **state) {
  struct ff_describe_execution_result result;
  (void)state;
  start_run(reports_progress);
  advance(3 * (uint64_t)HOUR_MS);
  OK(ff_describe_execution(
      engine, FF_WITH(describe_execution, .execution_id = ff_text(run_id.text)), &result, &error));
  assert_int_equal(result.execution.progress_percent, 60);
  ff_clear(&result);
  expect_end(FF_run_status_sleeping, "");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_replay_sends_only_new_submissions),
      cmocka_unit_test(a_replay_does_not_repeat_a_signal),
      cmocka_unit_test(a_changed_submission_fails_the_run),
      cmocka_unit_test(a_parent_accounts_for_every_child),
      cmocka_unit_test(leaving_a_loop_loses_and_repeats_no_step),
      cmocka_unit_test(a_timeout_is_final_and_a_retry_waits_again),
      cmocka_unit_test(a_replay_does_not_lower_the_progress),
  };
  setenv("FF_DEV_MODE", "1", 1);
  setenv("FF_TEST_CLOCK", "1", 1);
  return cmocka_run_group_tests(tests, NULL, NULL);
}
