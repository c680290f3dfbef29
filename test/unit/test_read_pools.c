/*
 * The threads of an engine on a network store. A memory store imitates one, and holds selected
 * fetches after they have read their rows.
 */
#include "engine/background/service.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "test/lib/engine_calls.h"

enum { READS = 50 };

static struct engine *engine;
static struct test_run run;
static _Atomic int64_t now = 1800000000000;
static const struct store_vtable *memory;
static struct store_vtable holding;
static atomic_int to_hold, held, fetches, ranges, refusals, reads, writes;
static atomic_bool released, refuses_sessions;

static enum ff_rc fetch(struct store_session *session, struct arena *arena, struct record_get *gets,
                        uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                        int64_t *time, struct ff_error *e) {
  enum ff_rc rc = memory->fetch(session, arena, gets, get_count, scans, scan_count, time, e);
  fetches++;
  ranges += (int)scan_count;
  if (!atomic_exchange(&to_hold, 0)) return rc;
  held++;
  AWAIT(released)
  return rc;
}

static enum ff_rc open_session(struct store *store, enum store_session_kind kind,
                               struct store_session **out, struct ff_error *e) {
  if (!refuses_sessions) return memory->session_open(store, kind, out, e);
  refusals++;
  return error_set(e, FF_CODE_transport, "too many connections");
}

/* The threads are stopped while the vtable is replaced. */
static int open_engine(void **state) {
  struct store_faults faults = {.remote = true};
  struct engine_options options = options_with_clock(&now);
  (void)state;
  options.faults = &faults;
  to_hold = held = refusals = reads = writes = 0;
  released = refuses_sessions = false;
  engine = must_open("memory:pools", &options);
  service_stop(engine);
  run = start_run(engine, NULL);
  memory = engine->store->vtable;
  holding = *memory;
  holding.fetch = fetch;
  holding.session_open = open_session;
  engine->store->vtable = &holding;
  executor_of(engine)->slots.stopping = false;
  return service_start(engine, NULL) != FF_OK;
}

static int close_engine(void **state) {
  (void)state;
  released = true;
  engine_close(engine);
  return 0;
}

static void start_read(void) {
  struct ff_describe_run_args args = {.size = sizeof args, .execution_id = ff_text(run.id.text)};
  must_start(engine, OP_describe_run, &args, &reads);
}

static void start_list(void) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  must_start(engine, OP_query_executions, &args, &reads);
}

static void start_wait(void) {
  struct ff_wait_execution_args args = {
      .size = sizeof args, .execution_id = ff_text(run.id.text), .timeout_ms = 3600000};
  must_start(engine, OP_wait_execution, &args, &reads);
}

static void start_scanner(void) { scan_hint(engine, 0); }

static void hold(void (*start)(void)) {
  int before = held;
  to_hold = 1;
  start();
  AWAIT(held > before)
}

static void a_heartbeat_passes_stalled_reads_and_scanners(void **state) {
  struct ff_renew_args renew = {.size = sizeof renew, .handle = run.handle};
  (void)state;
  hold(start_scanner);
  hold(start_list);
  hold(start_list);
  hold(start_read);
  hold(start_read);
  must_start(engine, OP_renew, &renew, &writes);
  AWAIT(writes == 1)
  assert_int_equal(reads, 0);
  released = true;
  AWAIT(reads == 4)
}

static void a_point_read_passes_stalled_lists(void **state) {
  (void)state;
  hold(start_list);
  hold(start_list);
  start_read();
  AWAIT(reads == 1)
}

static void queued_reads_share_a_fetch(void **state) {
  struct ff_describe_run_args invalid = {.size = sizeof invalid, .execution_id = TEXT_LIT("?")};
  (void)state;
  hold(start_read);
  hold(start_read);
  must_start(engine, OP_describe_run, &invalid, &reads);
  for (int i = 0; i < READS; i++) start_read();
  fetches = 0;
  released = true;
  AWAIT(reads == READS + 2)
  assert_int_equal(fetches, 1);
}

static struct ff_id queued;

static void start_why(void) {
  struct ff_why_args args = {.size = sizeof args, .execution_id = ff_text(queued.text)};
  must_start(engine, OP_why, &args, &reads);
}

static void equal_ranges_are_loaded_once(void **state) {
  (void)state;
  queued = submit_run(engine, (struct ff_submit_args){0});
  ranges = 0;
  start_why();
  AWAIT(reads == 1)
  int per_batch = ranges;
  assert_true(per_batch > 0);
  hold(start_why);
  hold(start_why);
  for (int i = 0; i < 10; i++) start_why();
  released = true;
  AWAIT(reads == 13)
  assert_int_equal(ranges, 4 * per_batch);
}

static void a_commit_during_a_read_is_not_missed(void **state) {
  (void)state;
  background_stop(&executor_of(engine)->service.watcher); /* its poll would also find the commit */
  hold(start_wait);
  complete_run(engine, &run);
  released = true;
  AWAIT(reads == 1)
}

static void a_wait_ends_only_after_its_read(void **state) {
  (void)state;
  hold(start_wait);
  assert_true(engine_end_wait(engine, (void *)&reads));
  assert_int_equal(executor_of(engine)->waiters.watch_count, 1);
  released = true;
  AWAIT(reads == 1)
}

static void closing_waits_for_a_read(void **state) {
  (void)state;
  hold(start_wait);
  assert_false(engine_quiesce(engine, 0));
  released = true;
  AWAIT(reads == 1)
}

static void a_read_survives_a_rejected_connection(void **state) {
  (void)state;
  refuses_sessions = true;
  hold(start_list);
  start_read();
  AWAIT(refusals == 1)
  released = true;
  AWAIT(reads == 2)
}

static void unused_connections_are_closed(void **state) {
  struct readers *readers = &executor_of(engine)->readers;
  (void)state;
  background_stop(&executor_of(engine)->service.scanner);
  hold(start_list);
  hold(start_read);
  released = true;
  AWAIT(reads == 2)
  assert_true(readers_trim_left_ms(engine, now) < INT64_MAX);
  for (uint32_t i = 0; i < readers->idle; i++) readers->sessions[i].since -= 60000;
  assert_true(readers_trim(engine, now));
  assert_false(readers_trim(engine, now));
  assert_int_equal(readers->count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_engine, close_engine)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_heartbeat_passes_stalled_reads_and_scanners),
      TEST(a_point_read_passes_stalled_lists),
      TEST(queued_reads_share_a_fetch),
      TEST(equal_ranges_are_loaded_once),
      TEST(a_commit_during_a_read_is_not_missed),
      TEST(a_wait_ends_only_after_its_read),
      TEST(closing_waits_for_a_read),
      TEST(a_read_survives_a_rejected_connection),
      TEST(unused_connections_are_closed),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
