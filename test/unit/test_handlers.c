/*
 * How C handlers end, reuse step variables and wait. Most cases run both as a task and with ff_runtime_on.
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

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)
enum { HOUR_MS = 3600000 };

static struct ff_engine *engine;
static struct ff_error error;
static struct ff_runtime *runtime;
static pthread_t worker;
static bool as_task;
static struct ff_id run_id;
static atomic_int invocations, stage;

/* Read these only after the worker has stopped. */
static char effects[4096], logged[4096];
static pthread_mutex_t text_lock = PTHREAD_MUTEX_INITIALIZER;

static void append(char out[4096], const char *text) {
  pthread_mutex_lock(&text_lock);
  snprintf(out + strlen(out), 4096 - strlen(out), "%s", text);
  pthread_mutex_unlock(&text_lock);
}

static void capture_log(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level;
  append(logged, message);
}

static struct ff_bytes bytes(const char *text) { return (struct ff_bytes){text, strlen(text)}; }

static bool do_step(struct ff_job *job, const char *name) {
  struct ff_step_run *step = NULL;
  while (ff_job_step(job, name, NULL, &step)) {
    append(effects, name);
    ff_step_save(step, bytes(name));
  }
  return step->done;
}

/* ---- the worker and its run ---- */

static void *run_worker(void *own_runtime) {
  if (ff_runtime_run(own_runtime, NULL) != FF_OK) abort();
  return NULL;
}

static void start_task(struct ff_task_spec spec) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str queue = TEXT_LIT("job");
  if (!as_task) options.lane_ids = options.kinds = (struct ff_strs){&queue, 1};
  options.max_concurrent = 2;
  options.lease_ttl_ms = 24 * (uint64_t)HOUR_MS;
  options.claim_wait_ms = 20;
  options.log = capture_log;
  spec.size = sizeof spec;
  spec.name = "job";
  OK(ff_runtime_new(engine, &options, &runtime, &error));
  if (as_task) OK(ff_runtime_task(runtime, &spec, &error));
  else ff_runtime_on(runtime, "job", spec.run, NULL);
  assert_int_equal(pthread_create(&worker, NULL, run_worker, runtime), 0);
}

static void start_worker(ff_handler_fn handler) {
  start_task((struct ff_task_spec){.run = handler});
}

static void join_worker(void) {
  pthread_join(worker, NULL);
  ff_runtime_free(runtime);
}

static void submit(const char *policy) {
  struct ff_submit_result result;
  OK(ff_submit(engine,
               FF_WITH(submit, .execution_kind = ff_text("job"), .offer_by_kind = !as_task,
                       .policy = ff_text(policy)),
               &result, &error));
  run_id = result.execution_id;
  ff_clear(&result);
}

static void advance(uint64_t ms) {
  OK(ff_advance_clock(engine, FF_WITH(advance_clock, .by_ms = ms, .has_wait_ms = true), NULL,
                      &error));
}

static enum ff_run_status status_of_run(void) {
  struct ff_read_run_history_result result;
  OK(ff_read_run_history(engine, FF_WITH(read_run_history, .execution_id = ff_text(run_id.text)),
                         &result, &error));
  enum ff_run_status status = result.page.status;
  ff_clear(&result);
  return status;
}

/* The clock moves along, so that short delays pass. */
static void await_status(enum ff_run_status wanted) {
  for (enum ff_run_status status; (status = status_of_run()) != wanted; usleep(5000)) {
    if (status == FF_run_status_completed || status == FF_run_status_failed ||
        status == FF_run_status_cancelled)
      fail_msg("the run is %s", ff_word(FF_WORD_run_status, status));
    advance(20);
  }
}

static void await_stage(int wanted) {
  while (stage < wanted) usleep(1000);
}

static void expect_end(enum ff_run_status status, const char *expected_effects) {
  await_status(status);
  ff_runtime_stop(runtime, UINT32_MAX);
  join_worker();
  assert_string_equal(effects, expected_effects);
}

static void expect_run(ff_handler_fn handler, enum ff_run_status status, const char *expected) {
  effects[0] = '\0';
  submit(NULL);
  start_worker(handler);
  expect_end(status, expected);
}

/* ---- stopping ---- */

static void outlast_drain(struct ff_job *job) {
  struct ff_step_run *step = NULL;
  while (ff_job_step(job, "a", NULL, &step)) {
    append(effects, "a");
    ff_runtime_stop(runtime, 0);
    while (!ff_job_cancelled(job)) usleep(500);
    ff_step_save(step, bytes("a"));
  }
}

static int stops_before_step(struct ff_job *job, void *user) {
  (void)user;
  outlast_drain(job);
  return !do_step(job, "b");
}

static int stops_before_wait(struct ff_job *job, void *user) {
  (void)user;
  outlast_drain(job);
  if (ff_job_sleep(job, "nap", 0)) do_step(job, "b");
  ff_job_result(job, bytes("done"));
  return 0;
}

static void a_stop_saves_the_step_and_the_run_resumes_as_a_task(void **state) {
  const ff_handler_fn handlers[] = {stops_before_step, stops_before_wait};
  for (size_t i = 0; i < ARRAY_LEN(handlers); i++) {
    effects[0] = '\0';
    as_task = *state != NULL;
    submit(NULL);
    start_worker(handlers[i]);
    join_worker();
    assert_string_equal(effects, "a");
    as_task = true;
    start_worker(handlers[i]);
    expect_end(FF_run_status_completed, "ab");
  }
}

static int abandons_its_step(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  while (ff_job_step(job, "export", NULL, &step)) {
    if (!invocations++) ff_runtime_stop(runtime, 0);
    while (invocations == 1 && !ff_job_cancelled(job)) usleep(500);
    append(effects, ff_job_cancelled(job) ? "partial " : "whole");
    if (ff_job_cancelled(job)) ff_step_fail(step, NULL, "stopped");
    else ff_step_save(step, bytes("whole"));
  }
  return !step->done;
}

static void a_step_that_fails_after_the_drain_repeats_without_a_retry(void **state) {
  (void)state;
  submit("{\"retry_policy\":{\"max_retries\":0}}");
  start_worker(abandons_its_step);
  join_worker();
  start_worker(abandons_its_step);
  expect_end(FF_run_status_completed, "partial whole");
}

static int returns_when_stopped(struct ff_job *job, void *user) {
  (void)user;
  outlast_drain(job);
  return invocations++ ? !do_step(job, "b") : 0;
}

static int ignores_the_stop(struct ff_job *job, void *user) {
  (void)job, (void)user;
  ff_runtime_stop(runtime, 0);
  usleep(100000);
  return 0;
}

static void a_task_completes_after_the_drain_unless_it_has_noticed(void **state) {
  (void)state;
  expect_run(ignores_the_stop, FF_run_status_completed, "");
  submit(NULL);
  start_worker(returns_when_stopped);
  join_worker();
  start_worker(returns_when_stopped);
  expect_end(FF_run_status_completed, "ab");
}

static int is_paused_in_its_first_step(struct ff_job *job, void *user) {
  (void)user;
  if (!invocations++)
    OK(ff_pause_run(engine, FF_WITH(pause_run, .execution_id = ff_text(run_id.text)), NULL,
                    &error));
  return !(do_step(job, "a") && do_step(job, "b"));
}

static void a_pause_releases_the_run_before_its_next_step(void **state) {
  (void)state;
  expect_run(is_paused_in_its_first_step, FF_run_status_paused, "a");
}

/* Without a handover, the first invocation would never end, because its worker's drain has no limit. */
static int steps_until_handed_over(struct ff_job *job, void *user) {
  (void)user;
  if (invocations++) return !do_step(job, "b");
  stage = 1;
  for (int i = 0;; i++) {
    struct ff_step_run *step = NULL;
    char key[16];
    snprintf(key, sizeof key, "%d", i);
    while (ff_job_step(job, "tick", key, &step)) usleep(50000), ff_step_save(step, bytes(""));
    if (!step->done) return 1;
  }
}

static void a_stopping_worker_hands_the_run_to_a_replica(void **state) {
  (void)state;
  submit(NULL);
  start_worker(steps_until_handed_over);
  await_stage(1);
  struct ff_runtime *first = runtime;
  pthread_t first_thread = worker;
  start_worker(steps_until_handed_over);
  ff_runtime_stop(first, UINT32_MAX);
  pthread_join(first_thread, NULL);
  ff_runtime_free(first);
  expect_end(FF_run_status_completed, "b");
}

/* ---- endings ---- */

static int repeats_a_step(struct ff_job *job, void *user) {
  (void)user;
  do_step(job, "a"), do_step(job, "a"), do_step(job, "b");
  ff_job_result(job, bytes("done"));
  return 0;
}

static int fails_before_a_step(struct ff_job *job, void *user) {
  (void)user;
  ff_job_fail(job, FF_failure_class_permanent, NULL, "no");
  do_step(job, "refund");
  ff_job_result(job, bytes("done"));
  return 0;
}

static int reads_a_failed_run(struct ff_job *job, void *user) {
  struct ff_bytes result;
  (void)user;
  if (ff_job_failed_step(job, "a", NULL, &result)) append(effects, "read");
  return 0;
}

static void a_run_with_a_skipped_step_never_completes(void **state) {
  (void)state;
  expect_run(repeats_a_step, FF_run_status_failed, "a");
  expect_run(fails_before_a_step, FF_run_status_failed, "");
  assert_non_null(strstr(logged, "step \"refund\" was skipped"));
  expect_run(reads_a_failed_run, FF_run_status_failed, "");
  assert_non_null(strstr(logged, "after_failure"));
}

static int continues_once(struct ff_job *job, void *user) {
  (void)user;
  do_step(job, "a");
  if (++invocations < 3) ff_job_again(job, invocations == 1 ? bytes("2") : (struct ff_bytes){0});
  ff_job_fail(job, FF_failure_class_permanent, NULL, "replaced by the next call");
  ff_job_result_as(job, ff_job_task(job)->input_payload, "text");
  return 0;
}

static void the_last_ending_of_the_handler_counts(void **state) {
  struct ff_get_execution_result_result result;
  (void)state;
  expect_run(continues_once, FF_run_status_completed, "aaa");
  OK(ff_get_execution_result(engine,
                             FF_WITH(get_execution_result, .execution_id = ff_text(run_id.text)),
                             &result, &error));
  assert_true(bytes_equal(result.payload, bytes("2")) && ff_text_is(result.encoding, "text"));
  ff_clear(&result);
}

static int falls_back_after_a_step(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  while (ff_job_step(job, "fetch", NULL, &step)) {
    append(effects, "fetch");
    ff_job_fail(job, FF_failure_class_permanent, NULL, "not found");
    if (stage == 1) ff_step_fail(step, NULL, "not found");
  }
  if (stage == 2) do_step(job, "skipped");
  if (!step->done) ff_job_result(job, bytes("cached"));
  return 0;
}

static void a_result_replaces_a_failure_in_a_step_unless_a_step_was_skipped(void **state) {
  (void)state;
  for (stage = 0; stage < 3; stage++)
    expect_run(falls_back_after_a_step, stage < 2 ? FF_run_status_completed : FF_run_status_failed,
               "fetch");
}

static int returns_too_much(struct ff_job *job, void *user) {
  static const char large[2048];
  (void)user;
  ff_job_result(job, (struct ff_bytes){large, sizeof large});
  return 0;
}

static void an_oversized_result_fails_the_run(void **state) {
  (void)state;
  expect_run(returns_too_much, FF_run_status_failed, "");
}

/* ---- steps ---- */

static int reuses_its_variable(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  for (const char *item = "abc"; *item; item++) {
    char key[] = {*item, '\0'};
    while (ff_job_step(job, "upload", key, &step)) {
      append(effects, key);
      ff_step_save(step, bytes(""));
    }
    if (!step->done) return 1;
  }
  return !ff_job_sleep(job, "nap", 0);
}

static void a_reused_variable_begins_a_new_step(void **state) {
  (void)state;
  expect_run(reuses_its_variable, FF_run_status_completed, "abc");
}

static int fails_often(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  while (ff_job_step(job, "charge", NULL, &step)) {
    if (step->tries < 300) ff_step_fail(step, NULL, "busy");
    else ff_step_save(step, bytes("paid"));
  }
  return !step->done;
}

/* In real time, these backoffs would exceed the timeout of the test. */
static void the_test_clock_skips_short_backoffs(void **state) {
  (void)state;
  submit(
      "{\"retry_policy\":{\"max_retries\":300,\"backoff\":{\"type\":\"fixed\",\"delay_ms\":9999}}"
      "}");
  start_worker(fails_often);
  OK(ff_advance_clock(
      engine, FF_WITH(advance_clock, .by_ms = HOUR_MS, .has_wait_ms = true, .wait_ms = HOUR_MS),
      NULL, &error));
  expect_end(FF_run_status_completed, "");
}

static int has_many_steps(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  for (int i = 0; i < 1001; i++) {
    char key[16];
    snprintf(key, sizeof key, "%d", i);
    while (ff_job_step(job, "row", key, &step)) (void)stage++, ff_step_save(step, bytes(key));
    if (!bytes_equal(step->result, bytes(key))) return 1;
  }
  if (!invocations++) do_step(job, "removed"), ff_job_delay(job, 1);
  return 0;
}

static void a_history_of_two_pages_is_reused(void **state) {
  (void)state;
  submit(NULL);
  start_worker(has_many_steps);
  await_stage(1001);
  expect_end(FF_run_status_completed, "removed");
  assert_int_equal(stage, 1001);
  assert_non_null(strstr(logged, "1 saved step was not used"));
}

static int outlasts_its_timeout(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  while (ff_job_step(job, "a", NULL, &step)) {
    append(effects, "a");
    stage++;
    await_stage(2);
    ff_step_save(step, bytes("late"));
  }
  return !do_step(job, "b");
}

static void a_retry_waits_for_the_late_result_of_a_step(void **state) {
  (void)state;
  submit(NULL);
  start_task(
      (struct ff_task_spec){.run = outlasts_its_timeout, .retries = 1, .timeout_ms = HOUR_MS});
  await_stage(1);
  advance(HOUR_MS);
  for (int i = 0; i < 50; i++) advance(1000), usleep(2000); /* the other thread claims the retry */
  stage++;
  expect_end(FF_run_status_completed, "ab");
}

/* ---- waits and children ---- */

static int asks_three_times(struct ff_job *job, void *user) {
  const char *names[] = {"first", "second", "unanswered"};
  char answers[4] = "";
  (void)user;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    bool approved;
    if (!ff_job_approval(job, names[i], "Ship?", i == 2, &approved)) return 1;
    answers[i] = approved ? 'y' : 'n';
  }
  return !do_step(job, answers);
}

static void send_answer(const char *name, const char *value) {
  OK(ff_send_signal(engine,
                    FF_WITH(send_signal, .execution_id = ff_text(run_id.text),
                            .name = ff_text(name), .payload = bytes(value)),
                    NULL, &error));
}

static void an_approval_interprets_its_answer(void **state) {
  (void)state;
  submit(NULL);
  start_worker(asks_three_times);
  await_status(FF_run_status_awaiting_approval);
  send_answer("second", "false");
  send_answer("first", "true");
  expect_end(FF_run_status_completed, "ynn");
}

static int sleeps_for_long(struct ff_job *job, void *user) {
  (void)user;
  if (do_step(job, "a") && do_step(job, "b") && ff_job_sleep(job, "nap", HOUR_MS))
    do_step(job, "c");
  return 0;
}

static void a_request_cancels_a_sleeping_task_and_a_retry_resumes_it(void **state) {
  struct ff_replay_execution_result retried;
  (void)state;
  submit(NULL);
  struct ff_str id = ff_text(run_id.text);
  start_worker(sleeps_for_long);
  await_status(FF_run_status_sleeping);
  OK(ff_cancel_execution(
      engine, FF_WITH(cancel_execution, .execution_id = id, .reason = ff_text("no"), .ask = true),
      NULL, &error));
  expect_end(FF_run_status_cancelled, "ab");
  OK(ff_replay_execution(engine, FF_WITH(replay_execution, .execution_id = id, .force = true),
                         &retried, &error));
  assert_int_equal(retried.warnings.count, 1); /* and none about cleanup */
  assert_true(ff_text_is(retried.warnings.items->code, "dismissed_run"));
  ff_clear(&retried);
  start_worker(sleeps_for_long);
  await_status(FF_run_status_sleeping);
  advance(HOUR_MS);
  expect_end(FF_run_status_completed, "abc");
}

static void a_sleep_of_a_plain_handler_continues_in_a_task(void **state) {
  (void)state;
  as_task = false;
  expect_run(sleeps_for_long, FF_run_status_sleeping, "ab");
  as_task = true;
  start_worker(sleeps_for_long);
  advance(HOUR_MS);
  expect_end(FF_run_status_completed, "abc");
}

static int cleans_up_slowly(struct ff_job *job, void *user) {
  struct ff_await_step_args pause = FF_ARGS(await_step);
  bool approved;
  (void)user;
  if (!ff_job_approval(job, "ship", "Ship?", 0, &approved)) return 1;
  if (approved) return !do_step(job, "s");
  pause.name = ff_text("pause");
  pause.wait_ms = HOUR_MS;
  pause.cleanup = true;
  if (ff_job_wait(job, &pause, NULL)) do_step(job, "r");
  return 1;
}

static void an_interrupted_wait_stays_interrupted_until_a_retry(void **state) {
  (void)state;
  submit(NULL);
  struct ff_str id = ff_text(run_id.text);
  start_worker(cleans_up_slowly);
  await_status(FF_run_status_awaiting_approval);
  OK(ff_cancel_execution(
      engine, FF_WITH(cancel_execution, .execution_id = id, .reason = ff_text("no"), .ask = true),
      NULL, &error));
  await_status(FF_run_status_sleeping);
  send_answer("ship", "true");
  advance(HOUR_MS);
  expect_end(FF_run_status_cancelled, "r");
  OK(ff_replay_execution(engine, FF_WITH(replay_execution, .execution_id = id, .force = true), NULL,
                         &error));
  start_worker(cleans_up_slowly);
  await_status(FF_run_status_awaiting_approval);
  send_answer("ship", "true");
  expect_end(FF_run_status_completed, "rs");
}

static int waits_for_children(struct ff_job *job, void *user) {
  struct ff_start_child_args child = FF_ARGS(start_child);
  struct ff_step_run *step = NULL;
  (void)user;
  if (ff_job_task(job)->input_payload.len) {
    await_stage(1);
    return !do_step(job, "c");
  }
  invocations++;
  child.execution_kind = child.lane_id = child.name = ff_text("job");
  child.input_payload = bytes("1");
  if (!ff_job_start(job, &child, NULL)) return 1;
  child.key = child.payload_encoding = ff_text("text");
  if (!ff_job_start(job, &child, &step)) return 1;
  if (!step->done) ff_job_wait_children(job);
  return 0;
}

static void waiting_for_children_suspends_the_parent(void **state) {
  (void)state;
  submit(NULL);
  start_worker(waits_for_children);
  await_status(FF_run_status_awaiting_children);
  stage++;
  expect_end(FF_run_status_completed, "cc");
  assert_int_equal(invocations, 2);
}

/* ---- failure handlers and definitions ---- */

static char booking_keys[2][FF_EFFECT_KEY_SIZE];

static int books_a_seat(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  do_step(job, "a");
  while (ff_job_step(job, "book", "seat", &step)) {
    memcpy(booking_keys[stage], step->effect_key, FF_EFFECT_KEY_SIZE);
    ff_step_save(step, (struct ff_bytes){NULL, 0});
  }
  return !stage;
}

static void count_ending(struct ff_job *job, const struct ff_job_ending *ending, void *user) {
  (void)job, (void)user;
  stage += ending->outcome == FF_outcome_completed;
}

static int cancels_all_bookings(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  struct ff_bytes saved, missing;
  (void)user;
  ff_job_on_end(job, count_ending, NULL);
  if (!ff_job_failed_step(job, "book", "seat", &saved)) return 1;
  if (!ff_job_failed_step(job, "book", NULL, &missing)) return 1;
  while (ff_job_undo(job, "unbook", NULL, (const char *[]){"book" FF_ALL_KEYS, NULL}, &step)) {
    append(effects, saved.ptr && !missing.ptr ? "u" : "?");
    ff_step_save(step, saved);
  }
  while (ff_job_undo(job, "alert", NULL, NULL, &step)) ff_step_save(step, saved);
  return !step->done;
}

static void an_undo_of_every_key_gives_the_retry_new_idempotency_keys(void **state) {
  (void)state;
  submit(NULL);
  start_task((struct ff_task_spec){.run = books_a_seat, .after_failure = cancels_all_bookings});
  await_stage(1);
  OK(ff_replay_execution(engine, FF_WITH(replay_execution, .execution_id = ff_text(run_id.text)),
                         NULL, &error));
  expect_end(FF_run_status_completed, "au");
  char first[FF_EFFECT_KEY_SIZE];
  ff_step_effect_key(run_id.text, 0, ff_text("book"), ff_text("seat"), first);
  assert_string_equal(booking_keys[0], first);
  assert_int_equal(strlen(booking_keys[1]), strlen(first));
  assert_string_not_equal(booking_keys[1], first);
}

static int undoes_if_started(struct ff_job *job, void *user) {
  (void)user;
  ff_job_on_end(job, count_ending, NULL);
  append(effects, ff_job_never_started(job) ? "skipped " : "undone ");
  return 0;
}

static void a_failure_handler_knows_whether_the_run_started(void **state) {
  const struct ff_task_spec task = {.run = fails_before_a_step, .after_failure = undoes_if_started};
  (void)state;
  OK(ff_submit(engine,
               FF_WITH(submit, .execution_kind = ff_text("job"),
                       .input_payload = bytes("{\"never_started\":true}")),
               NULL, &error));
  start_task(task);
  await_stage(1);
  ff_runtime_stop(runtime, UINT32_MAX);
  join_worker();
  submit(NULL);
  OK(ff_cancel_execution(engine, FF_WITH(cancel_execution, .execution_id = ff_text(run_id.text)),
                         NULL, &error));
  start_task(task);
  await_stage(2);
  expect_end(FF_run_status_cancelled, "undone skipped ");
}

static int forgets_to_end_its_step(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  (void)user;
  for (int i = 0; i < 10 && ff_job_step(job, "a", NULL, &step); i++) append(effects, "a");
  return !step->done;
}

static void an_attempt_without_an_outcome_counts_as_failed(void **state) {
  (void)state;
  submit(NULL);
  start_task((struct ff_task_spec){.run = forgets_to_end_its_step,
                                   .retries = 2,
                                   .backoff = "{\"type\":\"fixed\",\"delay_ms\":5}"});
  expect_end(FF_run_status_failed, "aaa");
}

/* ---- outages: WK-31 ---- */

enum { SHORT_LEASE_MS = 1000 };
static atomic_bool is_store_down;
static atomic_int rejected_renewals;

static bool reject_during_outage(void *user, struct ff_layer_call *call, struct ff_error *unused) {
  (void)user, (void)unused;
  if (!is_store_down) return true;
  rejected_renewals += strcmp(call->operation->name, "renew_many") == 0;
  return false;
}

static int outlasts_its_lease(struct ff_job *job, void *user) {
  (void)user;
  is_store_down = true;
  usleep(SHORT_LEASE_MS * 1000);
  for (int seen = rejected_renewals; rejected_renewals < seen + 2 && !ff_job_cancelled(job);)
    usleep(1000);
  append(effects, ff_job_cancelled(job) ? "lost" : "held");
  is_store_down = false;
  stage = 1;
  return 0;
}

/* The store's test clock stands still, as if the store had extended the lease after the outage. */
static void a_task_keeps_its_run_through_an_outage(void **state) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_engine *unreliable = NULL;
  (void)state;
  options.lease_ttl_ms = SHORT_LEASE_MS;
  options.log = capture_log;
  OK(ff_engine_with_layers(engine, &(struct ff_layer){.before = reject_during_outage}, 1,
                           &unreliable, &error));
  struct ff_str queue = TEXT_LIT("job");
  if (!as_task) options.lane_ids = options.kinds = (struct ff_strs){&queue, 1};
  OK(ff_runtime_new(unreliable, &options, &runtime, &error));
  if (!as_task) ff_runtime_on(runtime, "job", outlasts_its_lease, NULL);
  else OK(ff_runtime_task(runtime, FF_TASK(.name = "job", .run = outlasts_its_lease), &error));
  submit(NULL);
  assert_int_equal(pthread_create(&worker, NULL, run_worker, runtime), 0);
  await_stage(1);
  ff_runtime_stop(runtime, UINT32_MAX);
  join_worker();
  ff_close(unreliable);
  assert_string_equal(effects, "held");
  assert_int_equal(status_of_run(), FF_run_status_completed);
}

static void expect_rejection(enum ff_rc rc, const char *field) {
  assert_int_equal(rc, FF_VALIDATION);
  assert_string_equal(error.field, field);
}

static void invalid_definitions_name_their_field(void **state) {
  struct ff_task_spec spec = FF_TASK_SPEC_INIT;
  char name[244] = "";
  (void)state;
  OK(ff_runtime_new(engine, NULL, &runtime, &error));
  expect_rejection(ff_runtime_task(runtime, NULL, &error), "task");
  expect_rejection(ff_runtime_task(runtime, &spec, &error), "name");
  spec.name = memset(name, 'x', sizeof name - 1);
  expect_rejection(ff_runtime_task(runtime, &spec, &error), "run");
  spec.run = spec.after_failure = repeats_a_step;
  expect_rejection(ff_runtime_task(runtime, &spec, &error), "name");
  spec.name++;
  spec.backoff = "soon";
  OK(ff_runtime_task(runtime, &spec, &error));
  expect_rejection(ff_runtime_task(runtime, &spec, &error), "name");
  expect_rejection(ff_runtime_run(runtime, &error), "tasks[0].backoff");
  ff_runtime_on(runtime, "other", repeats_a_step, NULL);
  expect_rejection(ff_runtime_task(runtime, &spec, &error), "runtime");
  expect_rejection(ff_runtime_run(runtime, &error), "runtime");
  ff_runtime_free(runtime);
}

static int open_engine(void **state) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.max_payload_bytes = 1024;
  as_task = *state != NULL;
  effects[0] = logged[0] = '\0';
  invocations = stage = 0;
  return ff_open("memory:", &options, &engine, &error);
}

static int close_engine(void **state) {
  (void)state;
  ff_close(engine);
  return 0;
}

#define AS_TASK(test) {#test " (task)", test, open_engine, close_engine, &as_task}
#define AS_BOTH(test) {#test, test, open_engine, close_engine, NULL}, AS_TASK(test)

int main(void) {
  const struct CMUnitTest tests[] = {
      AS_BOTH(a_stop_saves_the_step_and_the_run_resumes_as_a_task),
      AS_BOTH(a_step_that_fails_after_the_drain_repeats_without_a_retry),
      AS_BOTH(a_result_replaces_a_failure_in_a_step_unless_a_step_was_skipped),
      AS_BOTH(a_run_with_a_skipped_step_never_completes),
      AS_BOTH(the_last_ending_of_the_handler_counts),
      AS_BOTH(an_oversized_result_fails_the_run),
      AS_BOTH(a_reused_variable_begins_a_new_step),
      AS_BOTH(the_test_clock_skips_short_backoffs),
      AS_BOTH(an_approval_interprets_its_answer),
      AS_BOTH(waiting_for_children_suspends_the_parent),
      AS_BOTH(a_pause_releases_the_run_before_its_next_step),
      AS_BOTH(a_stopping_worker_hands_the_run_to_a_replica),
      cmocka_unit_test_setup_teardown(an_interrupted_wait_stays_interrupted_until_a_retry,
                                      open_engine, close_engine),
      AS_TASK(a_task_completes_after_the_drain_unless_it_has_noticed),
      AS_TASK(a_sleep_of_a_plain_handler_continues_in_a_task),
      AS_BOTH(a_history_of_two_pages_is_reused),
      AS_TASK(a_retry_waits_for_the_late_result_of_a_step),
      AS_TASK(a_request_cancels_a_sleeping_task_and_a_retry_resumes_it),
      AS_TASK(an_undo_of_every_key_gives_the_retry_new_idempotency_keys),
      AS_TASK(a_failure_handler_knows_whether_the_run_started),
      AS_TASK(an_attempt_without_an_outcome_counts_as_failed),
      AS_BOTH(a_task_keeps_its_run_through_an_outage),
      AS_TASK(invalid_definitions_name_their_field),
  };
  setenv("FF_DEV_MODE", "1", 1);
  setenv("FF_TEST_CLOCK", "1", 1);
  return cmocka_run_group_tests(tests, NULL, NULL);
}
