/*
 * The worker runtime, on an engine of this process and on one behind a server: handlers by kind, every
 * way an attempt can end, leases that are kept and leases that are lost, stopping.
 */
#include <poll.h>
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
#include "test/lib/server_world.h"

static struct ff_engine *engine; /* that of the worker: remote in the second round of tests */
static struct ff_error error;

#define OK(call)                                                                       \
  do {                                                                                 \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail);   \
  } while (0)

/* ---- a runtime on a thread ---- */

struct runner {
  struct ff_runtime *runtime;
  pthread_t thread;
  enum ff_rc rc;
  struct ff_error error;
  atomic_int warnings;
};

static void count_warnings(void *user, enum ff_log_level level, const char *message) {
  struct runner *runner = user;
  (void)message;
  if (level <= FF_LOG_WARN) runner->warnings++;
}

static struct runner *runner_new(uint32_t jobs, uint64_t lease_ttl_ms) {
  static struct ff_str lanes[] = {{"one", 3}, {"two", 3}};
  struct runner *runner = heap_zalloc(sizeof *runner);
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  options.lane_ids = (struct ff_strs){lanes, 2};
  options.max_concurrent = jobs;
  options.lease_ttl_ms = lease_ttl_ms;
  options.log = count_warnings;
  options.log_user = runner;
  OK(ff_runtime_new(engine, &options, &runner->runtime, &error));
  return runner;
}

static void *run_thread(void *user) {
  struct runner *runner = user;
  runner->rc = ff_runtime_run(runner->runtime, &runner->error);
  return NULL;
}

static void start(struct runner *runner) {
  assert_int_equal(pthread_create(&runner->thread, NULL, run_thread, runner), 0);
}

/* Answers how many warnings there were. */
static int finish(struct runner *runner, uint32_t drain_ms) {
  ff_runtime_stop(runner->runtime, drain_ms);
  pthread_join(runner->thread, NULL);
  assert_int_equal(runner->rc, FF_OK);
  int warnings = runner->warnings;
  ff_runtime_free(runner->runtime);
  free(runner);
  return warnings;
}

/* ---- executions ---- */

static struct ff_id submit(const char *kind, const char *lane, const char *payload) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text(lane);
  args.execution_kind = ff_text(kind);
  args.input_payload = (struct ff_bytes){payload, strlen(payload)};
  OK(ff_submit(engine, &args, &result, &error));
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static uint8_t wait_end(struct ff_id id, uint32_t *attempts) {
  struct ff_wait_execution_args args = FF_ARGS(wait_execution);
  struct ff_wait_execution_result result;
  args.execution_id = ff_text(id.text);
  args.timeout_ms = 20000;
  OK(ff_wait_execution(engine, &args, &result, &error));
  uint8_t state = result.execution.public_state;
  if (attempts) *attempts = result.execution.total_attempt_count;
  ff_clear(&result);
  return state;
}

static void assert_result(struct ff_id id, const char *expected) {
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result result;
  args.execution_id = ff_text(id.text);
  OK(ff_get_execution_result(engine, &args, &result, &error));
  if (expected) {
    assert_int_equal(result.payload.len, strlen(expected));
    assert_memory_equal(result.payload.ptr, expected, result.payload.len);
  } else {
    assert_null(result.payload.ptr);
  }
  ff_clear(&result);
}

static void assert_category(struct ff_id id, const char *category) {
  struct ff_list_attempts_args args = FF_ARGS(list_attempts);
  struct ff_list_attempts_result result;
  args.execution_id = ff_text(id.text);
  OK(ff_list_attempts(engine, &args, &result, &error));
  assert_true(result.attempts.count > 0);
  struct ff_str last = result.attempts.items[result.attempts.count - 1].failure_category;
  if (!text_equal_c(last, category)) fail_msg("category " TEXT_FMT, TEXT_ARG(last));
  ff_clear(&result);
}

/* ---- kinds ---- */

static int enrich(struct ff_job *job, void *user) {
  struct ff_bytes in = ff_job_task(job)->input_payload;
  char out[64];
  int len = snprintf(out, sizeof out, "%s%.*s", (const char *)user, (int)in.len,
                     (const char *)in.ptr);
  assert_int_equal(ff_job_progress(job, 101, NULL, NULL), FF_OK);
  assert_int_equal(ff_job_progress(job, 50, "half", NULL), FF_OK);
  ff_job_result(job, (struct ff_bytes){out, (size_t)len});
  return 0;
}

static int refuse(struct ff_job *job, void *user) {
  (void)job;
  (void)user;
  return 7;
}

static int replaced(struct ff_job *job, void *user) {
  (void)user;
  ff_job_cancel(job, "the first handler of this kind must not run");
  return 0;
}

static void handlers_by_kind(void **state) {
  (void)state;
  struct runner *runner = runner_new(4, 0);
  ff_runtime_on(runner->runtime, "enrich", replaced, NULL);
  ff_runtime_on(runner->runtime, "enrich", enrich, "data of ");
  ff_runtime_on(runner->runtime, "bad", refuse, NULL);
  struct ff_id good[20];
  for (int i = 0; i < 20; i++) good[i] = submit("enrich", i % 2 ? "one" : "two", "photo");
  struct ff_id bad = submit("bad", "one", "");
  start(runner);
  for (int i = 0; i < 20; i++) {
    uint32_t attempts;
    assert_int_equal(wait_end(good[i], &attempts), FF_public_state_completed);
    assert_int_equal(attempts, 1);
    assert_result(good[i], "data of photo");
  }
  assert_int_equal(wait_end(bad, NULL), FF_public_state_failed);
  assert_category(bad, "handler_error");
  assert_int_equal(finish(runner, 10000), 0);
}

/* A worker that cannot do it leaves it to one that can: no failure, no retry, no other attempt. */
static void other_kinds_are_for_others(void **state) {
  (void)state;
  struct runner *cannot = runner_new(2, 0), *can = runner_new(1, 0);
  ff_runtime_on(cannot->runtime, "enrich", enrich, "data of ");
  ff_runtime_on(can->runtime, "resize", enrich, "size of ");
  start(cannot);
  struct ff_id theirs = submit("resize", "one", "photo"), ours = submit("enrich", "one", "photo");
  assert_int_equal(wait_end(ours, NULL), FF_public_state_completed);
  start(can);
  uint32_t attempts;
  assert_int_equal(wait_end(theirs, &attempts), FF_public_state_completed);
  assert_int_equal(attempts, 1);
  assert_result(theirs, "size of photo");
  finish(cannot, 10000);
  finish(can, 10000);
}

/* ---- every other end ---- */

static int by_payload(struct ff_job *job, void *user) {
  atomic_int *runs = user;
  struct ff_bytes in = ff_job_task(job)->input_payload;
  struct ff_str what = {in.ptr, in.len};
  int run = (*runs)++;
  if (text_equal_c(what, "delay") && run == 0) ff_job_delay(job, clock_wall_ms() + 100);
  if (text_equal_c(what, "children") && run == 0) ff_job_wait_children(job);
  if (text_equal_c(what, "cancel")) ff_job_cancel(job, "not wanted");
  if (text_equal_c(what, "fail"))
    ff_job_fail(job, FF_failure_class_permanent, "no_such_photo", "it is%c%s", '\0',
                "gone");
  return 0;
}

static void assert_reason(struct ff_id id, const char *reason) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(id.text);
  OK(ff_describe_execution(engine, &args, &found, &error));
  assert_string_equal(found.execution.failure_reason.ptr, reason);
  ff_clear(&found);
}

static uint8_t run_one(const char *payload, int runs, struct ff_id *id) {
  static atomic_int ran;
  ran = 0;
  struct runner *runner = runner_new(2, 0);
  ff_runtime_on(runner->runtime, NULL, by_payload, &ran);
  start(runner);
  *id = submit("any", "one", payload);
  uint8_t end = wait_end(*id, NULL);
  assert_int_equal(finish(runner, 10000), 0);
  assert_int_equal(ran, runs);
  return end;
}

static void ends(void **state) {
  (void)state;
  struct ff_id id;
  assert_int_equal(run_one("return", 1, &id), FF_public_state_completed);
  assert_result(id, NULL);
  assert_int_equal(run_one("delay", 2, &id), FF_public_state_completed);
  assert_int_equal(run_one("children", 2, &id), FF_public_state_completed);
  assert_int_equal(run_one("cancel", 1, &id), FF_public_state_cancelled);
  assert_int_equal(run_one("fail", 1, &id), FF_public_state_failed);
  assert_category(id, "no_such_photo");
  assert_reason(id, "it is?gone");
}

/* ---- a signal between two runs of the handler ---- */

static const char one_signal[] =
    "{\"Single\":{\"waitpoint_key\":\"go\",\"matcher\":\"Wildcard\"}}";

struct approval {
  char execution[FF_ID_MAX], waitpoint[FF_ID_MAX], token[256];
  atomic_bool ready;
};

static int ask_approval(struct ff_job *job, void *user) {
  struct approval *approval = user;
  struct ff_observe_signals_args seen = FF_ARGS(observe_signals);
  struct ff_observe_signals_result signals;
  seen.handle = ff_job_task(job)->handle;
  OK(ff_observe_signals(ff_job_engine(job), &seen, &signals, &error));
  size_t count = signals.signals.count;
  ff_clear(&signals);
  if (count) {
    ff_job_result(job, (struct ff_bytes){"approved", 8});
    return 0;
  }
  struct ff_waitpoint_binding binding = {.waitpoint_key = ff_text("go")};
  struct ff_suspend_args args = FF_ARGS(suspend);
  struct ff_suspend_result result;
  args.waitpoints = (struct ff_waitpoint_bindings){&binding, 1};
  args.resume_condition = ff_text(one_signal);
  args.reason_code = ff_text("waiting_for_approval");
  OK(ff_job_suspend(job, &args, &result, &error));
  snprintf(approval->execution, FF_ID_MAX, "%s", ff_job_task(job)->execution_id.text);
  snprintf(approval->waitpoint, FF_ID_MAX, "%s", result.details.waitpoint_id.text);
  snprintf(approval->token, sizeof approval->token, TEXT_FMT,
           TEXT_ARG(result.details.waitpoint_token));
  ff_clear(&result);
  approval->ready = true;
  return 1; /* it has ended for this run, whatever is returned */
}

static void suspended_and_resumed(void **state) {
  (void)state;
  struct approval approval = {.ready = false};
  struct runner *runner = runner_new(2, 0);
  ff_runtime_on(runner->runtime, "deploy", ask_approval, &approval);
  start(runner);
  struct ff_id id = submit("deploy", "one", "");
  while (!approval.ready) usleep(500);
  struct ff_deliver_signal_args args = FF_ARGS(deliver_signal);
  struct ff_deliver_signal_result result;
  struct ff_id signal;
  ff_new_uuid(&signal);
  args.signal_id = ff_text(signal.text);
  args.execution_id = ff_text(approval.execution);
  args.waitpoint_id = ff_text(approval.waitpoint);
  args.waitpoint_token = ff_text(approval.token);
  args.signal_name = ff_text("approved");
  args.signal_category = ff_text("approval");
  args.source_type = ff_text("user");
  args.source_identity = ff_text("alice");
  OK(ff_deliver_signal(engine, &args, &result, &error));
  ff_clear(&result);
  uint32_t attempts;
  assert_int_equal(wait_end(id, &attempts), FF_public_state_completed);
  assert_int_equal(attempts, 1);
  assert_result(id, "approved");
  assert_int_equal(finish(runner, 10000), 0);
}

/* ---- leases: Q-10, WK-30 ---- */

static int work_long(struct ff_job *job, void *user) {
  (void)user;
  for (int i = 0; i < 300 && !ff_job_cancelled(job); i++) {
    struct timespec ten_ms = {0, 10000000};
    nanosleep(&ten_ms, NULL);
  }
  ff_job_result(job, (struct ff_bytes){"late", 4});
  return 0;
}

static void a_lease_is_kept(void **state) {
  (void)state;
  struct runner *runner = runner_new(1, 2000);
  ff_runtime_on(runner->runtime, NULL, work_long, NULL);
  start(runner);
  uint32_t attempts;
  assert_int_equal(wait_end(submit("long", "one", ""), &attempts), FF_public_state_completed);
  assert_int_equal(attempts, 1);
  assert_int_equal(finish(runner, 10000), 0);
}

static atomic_int began, saw_cancel;
static int until_cancelled(struct ff_job *job, void *user) {
  (void)user;
  began++;
  while (!ff_job_cancelled(job)) usleep(500);
  saw_cancel++;
  ff_job_result(job, (struct ff_bytes){"too late", 8});
  return 0;
}

static void cancelled_at_work(uint64_t lease_ttl_ms) {
  began = saw_cancel = 0;
  struct runner *runner = runner_new(1, lease_ttl_ms);
  ff_runtime_on(runner->runtime, NULL, until_cancelled, NULL);
  start(runner);
  struct ff_id id = submit("long", "one", "");
  while (!began) usleep(500);
  struct ff_cancel_execution_args args = FF_ARGS(cancel_execution);
  struct ff_cancel_execution_result result;
  args.execution_id = ff_text(id.text);
  args.reason = ff_text("changed my mind");
  args.source = ff_text("operator_override");
  OK(ff_cancel_execution(engine, &args, &result, &error));
  ff_clear(&result);
  while (!saw_cancel) usleep(500);
  assert_int_equal(wait_end(id, NULL), FF_public_state_cancelled);
  assert_int_equal(finish(runner, 10000), 1); /* one late result, one warning */
}

static void a_lost_lease_is_heard_of(void **state) {
  (void)state;
  cancelled_at_work(1500);
}

/* The lease would be renewed only after the test has timed out. */
static void a_cancel_is_heard_of_soon(void **state) {
  (void)state;
  cancelled_at_work(6 * 3600000);
}

/* a handler that does not end in time hears of it; what it then returns still counts while the
 * lease is good. */
static void stopping_has_a_limit(void **state) {
  (void)state;
  began = saw_cancel = 0;
  struct runner *runner = runner_new(1, 5000);
  ff_runtime_on(runner->runtime, NULL, until_cancelled, NULL);
  start(runner);
  struct ff_id id = submit("long", "one", "");
  while (!began) usleep(500);
  assert_int_equal(finish(runner, 50), 0);
  assert_int_equal(saw_cancel, 1);
  assert_int_equal(wait_end(id, NULL), FF_public_state_completed);
}

static int until_readable(struct ff_job *job, void *user) {
  struct pollfd told = {ff_job_cancel_fd(job), POLLIN, 0};
  (void)user;
  assert_int_equal(poll(&told, 1, 0), 0);
  began++;
  assert_int_equal(poll(&told, 1, 60000), 1);
  assert_true(ff_job_cancelled(job));
  saw_cancel++;
  return 0;
}

static void a_handler_can_poll(void **state) {
  (void)state;
  began = saw_cancel = 0;
  struct runner *runner = runner_new(1, 5000);
  ff_runtime_on(runner->runtime, NULL, until_readable, NULL);
  start(runner);
  struct ff_id id = submit("long", "one", "");
  while (!began) usleep(500);
  finish(runner, 0);
  assert_int_equal(saw_cancel, 1);
  assert_int_equal(wait_end(id, NULL), FF_public_state_completed);
}

/* ---- how an end was taken ---- */

static atomic_int told;

static void tell(struct ff_job *job, const struct ff_job_ending *ending, void *user) {
  (void)user;
  assert_int_equal(ending->error.rc, FF_OK);
  assert_true(ff_job_task(job)->execution_id.text[0] != '\0');
  told = ending->outcome;
}

static int end_as_asked(struct ff_job *job, void *user) {
  struct ff_bytes in = ff_job_task(job)->input_payload;
  ff_job_on_end(job, tell, user);
  if (in.len == 4) ff_job_fail(job, FF_failure_class_permanent, NULL, "it is gone");
  else ff_job_result_as(job, (struct ff_bytes){"{}", 2}, "json");
  return 0;
}

static void an_end_is_told(void **state) {
  (void)state;
  struct runner *runner = runner_new(1, 0);
  ff_runtime_on(runner->runtime, NULL, end_as_asked, NULL);
  start(runner);
  told = -1;
  struct ff_id good = submit("any", "one", "complete");
  while (told < 0) usleep(500);
  assert_int_equal(told, FF_outcome_completed);
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result result;
  args.execution_id = ff_text(good.text);
  OK(ff_get_execution_result(engine, &args, &result, &error));
  assert_true(text_equal_c(result.encoding, "json"));
  ff_clear(&result);
  told = -1;
  submit("any", "one", "fail");
  while (told < 0) usleep(500);
  assert_int_equal(told, FF_outcome_terminal_failed);
  finish(runner, 10000);
}

/* ---- the registry (WR-11) ---- */

static size_t workers(void) {
  struct ff_list_workers_args args = FF_ARGS(list_workers);
  struct ff_list_workers_result result;
  args.limit = 10;
  OK(ff_list_workers(engine, &args, &result, &error));
  size_t count = result.workers.count;
  ff_clear(&result);
  return count;
}

static void it_is_registered_while_it_runs(void **state) {
  (void)state;
  struct runner *runner = runner_new(1, 0);
  assert_int_equal(workers(), 0);
  start(runner);
  while (workers() == 0) usleep(500);
  assert_int_equal(finish(runner, 0), 0);
  assert_int_equal(workers(), 0);
}

/* ---- bad options (WK-3, WK-5) ---- */

static void bad_options(void **state) {
  (void)state;
  struct ff_str lane = ff_text("one");
  struct ff_runtime *runtime;
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  assert_int_equal(ff_runtime_new(engine, &options, &runtime, &error), FF_OK);
  assert_int_equal(ff_runtime_run(runtime, &error), FF_VALIDATION); /* it has no task either */
  assert_string_equal(error.field, "lane_ids");
  ff_runtime_free(runtime);
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.max_concurrent = 1025;
  assert_int_equal(ff_runtime_new(engine, &options, &runtime, &error), FF_VALIDATION);
  assert_string_equal(error.field, "max_concurrent");
  options.max_concurrent = 0;
  options.lease_ttl_ms = 99;
  assert_int_equal(ff_runtime_new(engine, &options, &runtime, &error), FF_VALIDATION);
  assert_string_equal(error.field, "lease_ttl_ms");
  assert_null(runtime);
  options.lease_ttl_ms = 0;
  options.worker_id = ff_text("with space");
  OK(ff_runtime_new(engine, &options, &runtime, &error));
  assert_int_equal(ff_runtime_run(runtime, &error), FF_VALIDATION); /* the engine knows what an id is */
  assert_string_equal(error.field, "worker_id");
  ff_runtime_free(runtime);
}

/* ---- ends that the engine does not take: the work would run again for ever ---- */

static int delay_until_never(struct ff_job *job, void *user) {
  (void)user;
  ff_job_delay(job, 0);
  return 0;
}

static int cancel_with_a_novel(struct ff_job *job, void *user) {
  (void)user;
  char *reason = heap_alloc(70001);
  memset(reason, 'x', 70000);
  reason[70000] = '\0';
  ff_job_cancel(job, reason);
  free(reason);
  return 0;
}

static void refused_ends_fail(void **state) {
  (void)state;
  struct runner *runner = runner_new(1, 60000);
  ff_runtime_on(runner->runtime, "delay", delay_until_never, NULL);
  ff_runtime_on(runner->runtime, "cancel", cancel_with_a_novel, NULL);
  start(runner);
  static const char *const kinds[] = {"delay", "cancel"};
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
    struct ff_id id = submit(kinds[i], "one", "");
    assert_int_equal(wait_end(id, NULL), FF_public_state_failed);
    assert_category(id, "end_refused");
  }
  finish(runner, 10000);
}

/* ---- both engines ---- */

/* ---- the claim beside the last task: a long one would hold up the end ---- */

static atomic_int claims, second_wait_ms;

static bool note_claim(void *user, struct ff_layer_call *call, struct ff_error *e) {
  (void)user, (void)e;
  if (strcmp(call->operation->name, "apply_commands") != 0) return true;
  const struct ff_apply_commands_args *args = call->args;
  if (claims == 1) second_wait_ms = (int)args->max_wait_ms;
  claims++;
  return true;
}

static int until_next_claim(struct ff_job *job, void *user) {
  (void)job;
  while (claims < 2) usleep(100);
  ff_runtime_stop(*(struct ff_runtime **)user, UINT32_MAX);
  return 0;
}

static void a_claim_beside_work_is_short(void **state) {
  struct ff_layer layer = {.before = note_claim};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text("one");
  struct ff_runtime *runtime;
  struct ff_engine *watched;
  (void)state;
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.max_concurrent = 2;
  options.claim_wait_ms = 40;
  OK(ff_engine_with_layers(engine, &layer, 1, &watched, &error));
  for (int round = 0; round < 10; round++) {
    claims = 0;
    (void)submit("k", "one", "");
    OK(ff_runtime_new(watched, &options, &runtime, &error));
    ff_runtime_on(runtime, NULL, until_next_claim, &runtime);
    OK(ff_runtime_run(runtime, &error));
    ff_runtime_free(runtime);
    assert_int_equal(second_wait_ms, 40);
  }
  ff_close(watched);
}

static int open_embedded(void **state) {
  (void)state;
  return ff_open("memory:", NULL, &engine, &error) == FF_OK ? 0 : -1;
}
static int close_embedded(void **state) {
  (void)state;
  ff_close(engine);
  return 0;
}
static int open_remote(void **state) {
  char url[64];
  if (world_open(state)) return -1;
  snprintf(url, sizeof url, "http://127.0.0.1:%u", world.port);
  return ff_open(url, NULL, &engine, &error) == FF_OK ? 0 : -1;
}
static int close_remote(void **state) {
  ff_close(engine);
  return world_close(state);
}

#define BOTH(test)                                                              \
  {#test, test, open_embedded, close_embedded, NULL},                           \
      {#test " (remote)", test, open_remote, close_remote, NULL}

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  const struct CMUnitTest tests[] = {
      BOTH(handlers_by_kind),
      BOTH(other_kinds_are_for_others),
      BOTH(ends),
      BOTH(a_handler_can_poll),
      BOTH(an_end_is_told),
      cmocka_unit_test_setup_teardown(a_claim_beside_work_is_short, open_embedded, close_embedded),
      BOTH(suspended_and_resumed),
      BOTH(a_lease_is_kept),
      BOTH(a_lost_lease_is_heard_of),
      BOTH(a_cancel_is_heard_of_soon),
      BOTH(stopping_has_a_limit),
      BOTH(it_is_registered_while_it_runs),
      BOTH(refused_ends_fail),
      BOTH(bad_options),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
