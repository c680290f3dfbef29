/*
 * /v1/overview and /v1/changes: the runs that need attention, a line for each change, and one refresh for all clients.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/overview.h"
#include "test/lib/server_world.h"

static int open_world(bool tokens) {
  struct server_options o = SERVER_OPTIONS_INIT;
  o.overview = true;
  world_start(tokens, &o);
  return 0;
}
static int open_all(void **state) { return (void)state, open_world(false); }
static int open_guarded(void **state) { return (void)state, open_world(true); }

/* The curves count by minutes of the monotonic clock, so a test must fit within one minute. */
static int open_within_a_minute(void **state) {
  while (clock_monotonic_us() / 1000000 % 60 >= 35) usleep(10000);
  return open_all(state);
}

/* Submits and claims a run. Free the result with ff_clear. */
static void begin_one(const char *kind, struct ff_claim_task_result *task) {
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_str lanes[] = {ff_text("pay")};
  assert_int_equal(
      ff_submit(world.engine, FF_WITH(submit, .lane_id = lanes[0], .execution_kind = ff_text(kind)),
                NULL, NULL),
      FF_OK);
  claim.lane_ids = (struct ff_strs){lanes, 1};
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 60000;
  assert_int_equal(ff_claim_task(world.engine, &claim, task, NULL), FF_OK);
  assert_int_equal(task->outcome, FF_outcome_claimed);
}

static void fail_one(const char *kind, const char *reason) {
  struct ff_claim_task_result task;
  begin_one(kind, &task);
  assert_int_equal(ff_fail(world.engine,
                           FF_WITH(fail, .handle = task.task.handle, .reason = ff_text(reason),
                                   .failure_class = FF_failure_class_permanent),
                           NULL, NULL),
                   FF_OK);
  ff_clear(&task);
}

static void ask_people(void) {
  struct ff_claim_task_result task;
  struct ff_await_step_args args = FF_ARGS(await_step);
  begin_one("refund", &task);
  args.handle = task.task.handle;
  args.name = args.signal = ff_text("sure");
  args.question = ff_text("Pay <b>back</b>?");
  assert_int_equal(ff_await_step(world.engine, &args, NULL, NULL), FF_OK);
  ff_clear(&task);
}

static void tells_what_needs_somebody(void **state) {
  (void)state;
  fail_one("order", "no \"card\"");
  fail_one("order", "late");
  ask_people();
  assert_ask("GET /v1/overview", "", NULL, 200,
             "\"failed\":[{\"kind\":\"order\",\"state\":\"failed\",\"count\":2,"
             "\"last_error\":\"late\"");
  assert_non_null(strstr(reply.body, "\"name\":\"sure\",\"question\":\"Pay <b>back</b>?\""));
  assert_non_null(strstr(reply.body, "{\"lane\":\"pay\",\"waiting\":0,\"running\":0"));
  assert_non_null(
      strstr(reply.body, ",2],\"oldest_per_minute\":[")); /* finished in the current minute */
  assert_non_null(strstr(reply.body, "\"newest\":[{\"execution_id\":"));
  assert_ask("HEAD /v1/overview", "", NULL, 200, "Cache-Control: no-store");
  assert_ask("POST /v1/overview", "", NULL, 405, "Allow: GET, HEAD");
}

/* The latest failure belongs to the oldest run, which comes after more than a page of others. */
static void counts_all_failures(void **state) {
  struct ff_claim_task_result old;
  (void)state;
  begin_one("old", &old);
  for (int i = 0; i < 1100; i++) fail_one("x", "no");
  assert_int_equal(ff_fail(world.engine,
                           FF_WITH(fail, .handle = old.task.handle, .reason = ff_text("at last"),
                                   .failure_class = FF_failure_class_permanent),
                           NULL, NULL),
                   FF_OK);
  ff_clear(&old);
  assert_ask("GET /v1/overview", "", NULL, 200,
             "\"kind\":\"x\",\"state\":\"failed\",\"count\":1100,");
  assert_non_null(strstr(reply.body, "\"count\":1,\"last_error\":\"at last\""));
  assert_non_null(strstr(reply.body, "\"more_failed\":false"));
}

/* A run that has waited for 150 s had waited for 90 s a minute earlier. */
static void ages_reach_back(void **state) {
  static struct lane_curves curves;
  static const struct overview_parts parts;
  struct buffer lanes, without;
  (void)state;
  unsigned lane = metric_name(METRIC_LABEL_lane, TEXT_LIT("slow"));
  buffer_init(&lanes);
  buffer_init(&without);
  curves_begin(&curves, 0);
  metric_add(METRIC_wait_to_claim, lane, 0, 150000000);
  curves_advance(&curves, 60000);
  lanes_write(&curves, &parts, true, &lanes, &without);
  buffer_append_char(&lanes, '\0');
  assert_non_null(strstr(lanes.ptr, ",0,30000,90000,150000,0]"));
  buffer_fini(&lanes);
  buffer_fini(&without);
}

static uint64_t count_reads(void) {
  struct ff_engine_stats_result stats;
  uint64_t reads = 0;
  struct ff_engine_stats_args args = FF_ARGS(engine_stats);
  assert_int_equal(ff_engine_stats(world.engine, &args, &stats, NULL), FF_OK);
  for (size_t i = 0; i < stats.stats.count; i++)
    if (strncmp(stats.stats.items[i].key.ptr, "reads", 5) == 0)
      reads = strtoull(stats.stats.items[i].value.ptr, NULL, 10);
  ff_clear(&stats);
  return reads;
}

/* An idle engine still reads the store to find due work. */
static uint64_t reads_while_quiet(void) {
  uint64_t before = count_reads();
  sleep(2);
  return count_reads() - before;
}

static int open_changes(void) {
  static const char request[] = "GET /v1/changes HTTP/1.1\r\nHost: localhost\r\n\r\n";
  int fd = wire_connect(world.port);
  wire_send(fd, request, sizeof request - 1);
  return fd;
}

/* Everything that was received until the expected text arrived. */
static char seen[262144];
static void until(int fd, const char *text) {
  size_t len = 0;
  seen[0] = '\0';
  int64_t deadline_us = clock_monotonic_us() + 120000000; /* an idle stream still sends lines */
  while (!strstr(seen, text)) {
    if (clock_monotonic_us() > deadline_us || !wire_has_input(fd, 20000))
      fail_msg("no `%s` in:\n%s", text, seen);
    ssize_t n = recv(fd, seen + len, sizeof seen - 1 - len, 0);
    if (n <= 0) fail_msg("closed without `%s`:\n%s", text, seen);
    len += (size_t)n;
    seen[len] = '\0';
  }
}

enum { WINDOWS = 10 };

static void windows_share_a_look(void **state) {
  (void)state;
  int windows[WINDOWS];
  uint64_t usual = reads_while_quiet();
  for (int i = 0; i < WINDOWS; i++) windows[i] = open_changes();
  for (int i = 0; i < WINDOWS; i++) until(windows[i], "\"newest\":[]}}\n");
  uint64_t before = count_reads();
  assert_ask("POST /v1/submit", JSON, "{\"lane_id\":\"c\",\"execution_kind\":\"seen\"}", 201, NULL);
  for (int i = 0; i < WINDOWS; i++) until(windows[i], "\"execution_kind\":\"seen\"");
  uint64_t looked = count_reads() - before;
  assert_in_range(looked, 1, 40); /* one or two refreshes, not one per client */
  for (int i = 0; i < WINDOWS; i++) wire_close(windows[i]);
  sleep(2);
  assert_in_range(reads_while_quiet(), 0, usual + 10); /* no refreshes */
}

static void quiet_streams_say_so(void **state) {
  (void)state;
  int fd = open_changes();
  until(fd, "\"newest\":[]}}\n");
  until(fd, "{\"at\":");
  assert_null(strstr(seen, "overview"));
  wire_close(fd);
}

static void needs_the_scope(void **state) {
  (void)state;
  assert_ask("GET /v1/overview", "", NULL, 401, NULL);
  assert_ask("GET /v1/overview", AS(ADMIN), NULL, 403, "lacks the scope read");
  assert_ask("GET /v1/changes", AS(ADMIN), NULL, 403, "lacks the scope read");
  assert_ask("GET /v1/overview", AS(READER), NULL, 200, "\"attention\"");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(tells_what_needs_somebody, open_within_a_minute, world_close),
      cmocka_unit_test_setup_teardown(counts_all_failures, open_all, world_close),
      cmocka_unit_test(ages_reach_back),
      cmocka_unit_test_setup_teardown(windows_share_a_look, open_all, world_close),
      cmocka_unit_test_setup_teardown(quiet_streams_say_so, open_all, world_close),
      cmocka_unit_test_setup_teardown(needs_the_scope, open_guarded, world_close)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
