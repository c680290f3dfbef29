/*
 * An engine finds the changes of another engine without any hints, and reads nothing else. The test
 * stops the threads that poll, and runs each poll itself.
 */
#include "engine/background/duties.h"
#include "engine/background/poll.h"
#include "engine/background/scan.h"
#include "engine/executor/state.h"
#include "test/lib/engine_calls.h"
#include "test/lib/stores.h"

#define LABEL "polling"

enum { RUNS = 8, WAIT_MS = 30000 };

static struct engine *engine, *other;
static _Atomic int64_t now = 1800000000000;
static atomic_int finished;

static uint32_t sleeping_watches(void) {
  uint32_t count = 0;
  engine_lock(engine);
  for (uint32_t i = 0; i < WATCH_BUCKETS; i++)
    for (const struct call *c = executor_of(engine)->waiters.watches[i].first; c; c = c->next)
      count += c->look_id != 0;
  engine_unlock(engine);
  return count;
}

static void assert_poll_wakes(uint32_t expected) {
  uint32_t waiting = sleeping_watches();
  uint64_t reads = engine->counts->reads;
  finished = 0;
  poll_watches(engine);
  AWAIT(finished == (int)expected && sleeping_watches() == waiting - expected)
  assert_int_equal(engine->counts->reads - reads, expected);
}

static void emit(const struct test_run *run, uint64_t position) {
  struct ff_str value = TEXT_LIT("1");
  struct ff_emit_events_args args = {.size = sizeof args,
                                     .handle = run->handle,
                                     .values = {&value, 1},
                                     .position = position,
                                     .name = TEXT_LIT("step")};
  struct ff_emit_events_result result;
  must_call(other, OP_emit_events, &args, &result);
  ff_clear(&result);
}

static void append(const struct test_run *run, char frame_id[48]) {
  struct ff_append_frame_args args = {
      .size = sizeof args, .handle = run->handle, .bytes = {"x", 1}};
  struct ff_append_frame_result result;
  must_call(other, OP_append_frame, &args, &result);
  snprintf(frame_id, 48, TEXT_FMT, TEXT_ARG(result.stream_id));
  ff_clear(&result);
}

static void start_watches(const struct test_run *run, const char *frame_id) {
  struct ff_str id = ff_text(run->id.text);
  struct ff_wait_execution_args result = {
      .size = sizeof result, .execution_id = id, .timeout_ms = WAIT_MS};
  struct ff_read_run_stream_args events = {
      .size = sizeof events, .execution_id = id, .after = 1, .max_wait_ms = WAIT_MS};
  struct ff_tail_stream_args frames = {
      .size = sizeof frames, .execution_id = id, .block_ms = WAIT_MS, .count_limit = 1};
  frames.after = ff_text(frame_id);
  must_start(engine, OP_wait_execution, &result, &finished);
  must_start(engine, OP_read_run_stream, &events, &finished);
  must_start(engine, OP_tail_stream, &frames, &finished);
}

static void only_changed_runs_are_read(void **state) {
  struct test_run runs[RUNS];
  char frame_id[48];
  (void)state;
  for (int i = 0; i < RUNS; i++) {
    runs[i] = start_run(other, NULL);
    emit(&runs[i], 0);
    append(&runs[i], frame_id);
    start_watches(&runs[i], frame_id);
  }
  AWAIT(sleeping_watches() == 3 * RUNS)
  assert_poll_wakes(0);
  emit(&runs[1], 1);
  assert_poll_wakes(1);
  append(&runs[2], frame_id);
  assert_poll_wakes(1);
  complete_run(other, &runs[3]);
  assert_poll_wakes(3);
}

static void expose(struct engine *through, const struct test_run *run, const char *name) {
  struct ff_command command = {.type = FF_command_type_expose,
                               .handle = run->handle,
                               .name = ff_text(name),
                               .value = {"1", 1}};
  struct ff_apply_commands_args args = {.size = sizeof args, .commands = {&command, 1}};
  struct ff_apply_commands_result result;
  must_call(through, OP_apply_commands, &args, &result);
  ff_clear(&result);
}

static void start_value_and_reply_watches(const struct test_run *run) {
  struct ff_str id = ff_text(run->id.text), name = TEXT_LIT("wanted");
  struct ff_send_request_args request = {
      .size = sizeof request, .execution_id = id, .name = name, .idempotency_key = name};
  struct ff_read_values_args value = {sizeof value, id, name, WAIT_MS};
  struct ff_read_reply_args reply = {sizeof reply, id, name, name, WAIT_MS};
  struct ff_send_request_result sent;
  must_call(other, OP_send_request, &request, &sent);
  ff_clear(&sent);
  must_start(engine, OP_read_values, &value, &finished);
  must_start(engine, OP_read_reply, &reply, &finished);
}

static void callers_that_await_values_and_replies_are_not_read(void **state) {
  struct test_run runs[RUNS];
  (void)state;
  for (int i = 0; i < RUNS; i++) {
    runs[i] = start_run(other, NULL);
    start_value_and_reply_watches(&runs[i]);
  }
  AWAIT(sleeping_watches() == 2 * RUNS)
  assert_poll_wakes(0);
  complete_run(other, &runs[0]);
  assert_poll_wakes(2);
  uint64_t reads = engine->counts->reads;
  expose(engine, &runs[1], "unwanted");
  expose(engine, &runs[1], "wanted");
  AWAIT(finished == 3 && sleeping_watches() == 2 * RUNS - 3)
  assert_int_equal(engine->counts->reads - reads, 1);
}

static void idle_subscriptions_are_not_read(void **state) {
  struct test_run run = start_run(other, NULL);
  struct ff_subscribe_completion_args args = {.size = sizeof args, .max_wait_ms = WAIT_MS};
  (void)state;
  for (int i = 0; i < RUNS; i++) must_start(engine, OP_subscribe_completion, &args, &finished);
  AWAIT(sleeping_watches() == RUNS)
  assert_poll_wakes(0);
  complete_run(other, &run);
  assert_poll_wakes(RUNS);
}

static void start_claim(void) {
  struct ff_claim_args args = default_claim();
  args.max_wait_ms = WAIT_MS;
  must_start(engine, OP_claim, &args, &finished);
  AWAIT(executor_of(engine)->waiters.claims.count == 1)
}

static void await_claimed(const struct ff_id *id) {
  struct ff_describe_execution_args args = {.size = sizeof args, .execution_id = ff_text(id->text)};
  struct ff_describe_execution_result result;
  AWAIT(finished == 1)
  must_call(other, OP_describe_execution, &args, &result);
  assert_int_equal(result.execution.lifecycle_phase, FF_lifecycle_phase_active);
  ff_clear(&result);
}

static void a_claim_is_retried_only_for_its_own_work(void **state) {
  (void)state;
  (void)start_run(other, NULL); /* registers the queue */
  start_claim();
  poll_claims(engine);
  uint64_t before = engine->counts->batches + engine->counts->reads;
  (void)submit_run(other, (struct ff_submit_args){.lane_id = TEXT_LIT("elsewhere")});
  poll_claims(engine);
  AWAIT(executor_of(engine)->waiters.claims.count == 1)
  assert_int_equal(engine->counts->batches + engine->counts->reads, before);
  struct ff_id id = submit_run(other, (struct ff_submit_args){0});
  poll_claims(engine);
  await_claimed(&id);
}

static void scanners_read_only_when_work_is_due(void **state) {
  int64_t due_at = now + 2100;
  (void)state;
  struct ff_id id = submit_run(other, (struct ff_submit_args){.delay_until = due_at});
  uint64_t reads = engine->counts->reads;
  now += 2000;
  (void)duties_run(engine, now);
  assert_int_equal(engine->counts->reads, reads);
  assert_int_equal(scan_next(engine), due_at);
  start_claim();
  now = due_at;
  (void)duties_run(engine, now);
  await_claimed(&id);
}

static void the_threads_poll_by_themselves(void **state) {
  struct test_run run = start_run(other, NULL);
  struct ff_wait_execution_args wait = {
      .size = sizeof wait, .execution_id = ff_text(run.id.text), .timeout_ms = 3600000};
  static atomic_int results;
  (void)state;
  results = 0;
  must_start(engine, OP_wait_execution, &wait, &results);
  start_claim();
  AWAIT(sleeping_watches() == 1)
  complete_run(other, &run);
  struct ff_id id = submit_run(other, (struct ff_submit_args){0});
  await_claimed(&id);
  AWAIT(results == 1)
}

static char url[512];

static int open_without_hints(void **state) {
  struct engine_options options = options_with_clock(&now);
  (void)state;
  finished = 0;
  engine = must_open(url, &options);
  engine->store->vtable->unlisten(engine->store, engine);
  executor_of(engine)->service.reconnected = executor_of(engine)->service.hinted = false;
  return 0;
}

static int open_without_polls(void **state) {
  (void)open_without_hints(state);
  background_stop(&executor_of(engine)->service.scanner);
  background_stop(&executor_of(engine)->service.watcher);
  return 0;
}

static int close_engine(void **state) {
  (void)state;
  engine_close(engine);
  return 0;
}

#define TEST(name, setup) cmocka_unit_test_setup_teardown(name, setup, close_engine)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(only_changed_runs_are_read, open_without_polls),
      TEST(callers_that_await_values_and_replies_are_not_read, open_without_polls),
      TEST(idle_subscriptions_are_not_read, open_without_polls),
      TEST(a_claim_is_retried_only_for_its_own_work, open_without_polls),
      TEST(scanners_read_only_when_work_is_due, open_without_polls),
      TEST(the_threads_poll_by_themselves, open_without_hints),
  };
  struct engine_options options = options_with_clock(&now);
  int status = 0;
  options.open.no_scanners = true;
  for (size_t i = 0; i < TEST_STORES; i++) {
    if (!test_store_is_server(i) || !test_store_available(i, &status)) continue;
    test_store_place(i, LABEL, "", url, sizeof url);
    other = must_open(url, &options);
    int failed = cmocka_run_group_tests_name(test_store(i), tests, NULL, NULL);
    engine_close(other);
    test_store_remove(i, LABEL);
    if (failed) return 1;
  }
  return status;
}
