/*
 * Store time under clocks that jump, drift and stand still: first the state machine alone, then within an engine.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "flowfabric/flowfabric.h"
#include "op/values/values.h"
#include "store/time.h"

#define HOUR 3600000
#define NOON 1700000000000

/* ---- the state machine ---- */

/* A machine that booted 50 s before noon and reads its own clock. */
static int64_t at(struct store_time *t, int64_t clock, int64_t boot) {
  return store_time_read(t, clock, boot, boot);
}

static void time_is_the_clock_until_it_is_set(void **state) {
  struct store_time t = {0};
  (void)state;
  assert_int_equal(at(&t, NOON, 50000), NOON);
  assert_int_equal(at(&t, NOON + 700, 50700), NOON + 700);
  assert_int_equal(store_time_ahead(&t), 0);
  assert_int_equal(store_time_at(&t, 50800), NOON + 800);
  assert_int_equal(atomic_load(&t.step_time), 0);
}

static void a_step_does_not_move_the_time(void **state) {
  static const int64_t steps[] = {-HOUR, HOUR, -700, 700, -365 * 24 * (int64_t)HOUR};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
    struct store_time t = {0};
    (void)at(&t, NOON, 50000);
    assert_in_range(at(&t, NOON + 100 + steps[i], 50100), NOON + 98, NOON + 102);
    assert_in_range(at(&t, NOON + 5100 + steps[i], 55100), NOON + 5098, NOON + 5102);
    assert_true(llabs(store_time_ahead(&t) - steps[i]) <= 2);
    assert_true(llabs(atomic_load(&t.step_ms) - steps[i]) <= 2);
    /* and back */
    assert_in_range(at(&t, NOON + 6000, 56000), NOON + 5996, NOON + 6004);
    assert_true(llabs(store_time_ahead(&t)) <= 4);
  }
}

static void drift_is_followed(void **state) {
  struct store_time t = {0};
  int64_t clock = NOON, boot = 50000, before = 0;
  (void)state;
  (void)at(&t, clock, boot);
  for (int i = 0; i < 1000; i++) { /* a server's clock that is corrected slowly: 200 ppm */
    int64_t now = at(&t, clock += 10002, boot += 10000);
    assert_true(now > before && llabs(now - clock) <= 2);
    before = now;
  }
  for (int i = 0; i < 1000; i++) {
    int64_t now = at(&t, clock += 9998, boot += 10000);
    assert_true(now > before);
    before = now;
  }
  assert_int_equal(store_time_ahead(&t), 0);
  assert_int_equal(atomic_load(&t.step_time), 0);
}

static void it_never_goes_back(void **state) {
  struct store_time t = {0};
  (void)state;
  assert_int_equal(at(&t, NOON, 50000), NOON);
  assert_int_equal(at(&t, NOON - 300, 50010), NOON); /* too small to count as a jump */
  assert_int_equal(at(&t, NOON - 10, 50300), NOON);
  assert_int_equal(at(&t, NOON + 20, 50330), NOON + 20);
}

/* The clock may have been read at any time between the request and the response. */
static void a_slow_answer_is_no_step(void **state) {
  struct store_time t = {0};
  (void)state;
  (void)at(&t, NOON, 50000);
  assert_int_equal(store_time_read(&t, NOON + 1000, 50900, 59000), NOON + 1000);
  assert_int_equal(store_time_read(&t, NOON + 9900, 51000, 60000), NOON + 9900);
  assert_int_equal(atomic_load(&t.step_time), 0);
}

/* A response that was in flight when another one revealed a clock jump. */
static void an_answer_from_before_a_step_changes_nothing(void **state) {
  struct store_time t = {0};
  (void)state;
  (void)at(&t, NOON, 50000);
  (void)store_time_read(&t, NOON + 100 - HOUR, 50090, 50100);
  int64_t ahead = store_time_ahead(&t);
  int64_t now = store_time_read(&t, NOON + 95, 50080, 50110);
  assert_in_range(now, NOON + 75, NOON + 115);
  assert_int_equal(store_time_ahead(&t), ahead);
}

static void a_store_goes_on_behind_what_it_holds(void **state) {
  struct store_time t = {0};
  (void)state;
  (void)at(&t, NOON, 50000);
  store_time_begin(&t, 0, NOON - 5000, 50000); /* hours of downtime would look the same */
  assert_int_equal(at(&t, NOON, 50000), NOON);
  t = (struct store_time){0};
  (void)at(&t, NOON, 50000);
  store_time_begin(&t, 0, NOON + 120000, 50000); /* set back by two minutes meanwhile */
  assert_int_equal(at(&t, NOON, 50000), NOON + 120001);
  assert_int_equal(store_time_ahead(&t), -120001);
  assert_int_equal(atomic_load(&t.step_ms), -120001);
  t = (struct store_time){0};
  (void)at(&t, NOON, 50000);
  store_time_begin(&t, HOUR, NOON - HOUR - 7, 50000); /* as it was left */
  assert_int_equal(at(&t, NOON, 50000), NOON - HOUR);
  assert_int_equal(atomic_load(&t.step_time), 0);
}

static void oversleeping_is_a_standstill(void **state) {
  struct store_time t = {0};
  (void)state;
  (void)at(&t, NOON, 50000);
  store_time_sleeps(&t, 50000, 1000);
  store_time_wakes(&t, 51200);
  assert_int_equal(atomic_load(&t.still_ms), 0);
  store_time_sleeps(&t, 51200, 1000);
  int64_t now = at(&t, NOON + 10000, 60000); /* another thread wakes first */
  assert_int_equal(atomic_load(&t.awake_from), now);
  assert_int_equal(atomic_load(&t.still_ms), 7800);
  store_time_wakes(&t, 60001);
  store_time_sleeps(&t, 60001, 10);
  store_time_wakes(&t, 60700); /* a later, short standstill must not hide it */
  assert_int_equal(atomic_load(&t.still_ms), 7800);
  (void)at(&t, NOON + 19000, 69000); /* stopped while it was awake */
  assert_int_equal(atomic_load(&t.still_ms), 8300);
  store_time_sleeps(&t, 69000, -1);
  (void)at(&t, NOON + 99000, 149000);
  assert_int_equal(atomic_load(&t.still_ms), 8300);
}

static void an_outage_of_the_store_is_a_standstill(void **state) {
  struct store_time t = {0};
  (void)state;
  (void)at(&t, NOON, 50000);
  (void)at(&t, NOON + 20000, 70000); /* idle, but reachable */
  atomic_store(&t.unreachable, true);
  (void)at(&t, NOON + 20900, 70900); /* one broken connection */
  assert_int_equal(atomic_load(&t.still_ms), 0);
  atomic_store(&t.unreachable, true);
  int64_t now = at(&t, NOON + 50000, 100000);
  assert_int_equal(atomic_load(&t.awake_from), now);
  assert_int_equal(atomic_load(&t.still_ms), 30000);
  (void)at(&t, NOON + 90000, 140000);
  assert_int_equal(atomic_load(&t.awake_from), now);
  atomic_store(&t.unreachable, true);
  (void)at(&t, NOON + 3690000, 3740000); /* after an idle hour */
  assert_int_equal(atomic_load(&t.still_ms), 60000);
}

/* ---- an engine ---- */

static struct {
  int64_t clock, boot;
  char url[128];
} world;

static int64_t clock_ms(void *user) { return (void)user, world.clock; }
static int64_t boot_ms(void *user) { return (void)user, world.boot; }

static void quiet(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

static void pass(int64_t ms) {
  world.clock += ms;
  world.boot += ms;
}

static struct engine *open_engine_as(bool is_standalone_server) {
  struct engine_options options = {
      .open = {.size = sizeof options.open, .clock_ms = clock_ms, .log = quiet, .seed = 7},
      .manual = true,
      .is_standalone_server = is_standalone_server,
      .boot_ms = boot_ms};
  struct engine *engine;
  struct ff_error error;
  if (engine_open(ff_text(world.url), &options, &engine, &error) != FF_OK)
    fail_msg("%s", error.detail);
  return engine;
}

static struct engine *open_engine(void) { return open_engine_as(false); }

static void settle(struct engine *e) {
  while (engine_step(e, store_time_at(&engine_store(e)->time, world.boot))) {
  }
}

static void call(struct engine *e, enum op_id op, const void *args, void *result) {
  struct ff_error error;
  if (engine_call(e, op, args, result, &error) != FF_OK)
    fail_msg("%s: %s", op_infos[op].name, error.detail);
  values_free(*(struct ff_memory **)result); /* the caller reads no strings */
}

static struct ff_id submit(struct engine *e, int64_t delay_until, uint64_t delay_ms) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.delay_ms = delay_ms;
  args.lane_id = TEXT_LIT("l");
  args.delay_until = delay_until;
  args.policy = TEXT_LIT(
      "{\"retry_policy\":{\"max_retries\":3,\"backoff\":{\"type\":\"fixed\","
      "\"delay_ms\":1000}}}");
  call(e, OP_submit, &args, &result);
  return result.execution_id;
}

static bool claim_for(struct engine *e, uint32_t lease_ms, struct ff_handle *handle) {
  struct ff_claim_args args = FF_ARGS(claim);
  struct ff_claim_result result;
  args.lane_id = TEXT_LIT("l");
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.lease_ttl_ms = lease_ms;
  call(e, OP_claim, &args, &result);
  *handle = result.handle;
  return result.outcome == FF_outcome_claimed;
}

static bool claim(struct engine *e, struct ff_handle *handle) {
  return claim_for(e, 24 * HOUR, handle);
}

static void fail_task(struct engine *e, const struct ff_handle *handle) {
  struct ff_fail_args args = FF_ARGS(fail);
  struct ff_fail_result result;
  args.handle = *handle;
  args.reason = TEXT_LIT("bad");
  call(e, OP_fail, &args, &result);
  assert_int_equal(result.outcome, FF_outcome_retry_scheduled);
  assert_true(llabs(result.delay_until - (world.clock + 1000)) <=
              5); /* as the clock will show it */
}

static int64_t created_at(struct engine *e, const struct ff_id *id) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result result;
  args.execution_id = ff_text(id->text);
  call(e, OP_describe_execution, &args, &result);
  return result.execution.created_at;
}

static int setup(void **state) {
  char folder[] = "time.XXXXXX";
  (void)state;
  assert_non_null(mkdtemp(folder));
  snprintf(world.url, sizeof world.url, "sqlite:%s/t.db", folder);
  world.clock = NOON;
  world.boot = 50000;
  return 0;
}

static void a_retry_comes_when_the_clock_was_set_back(void **state) {
  static const int64_t steps[] = {-HOUR, HOUR};
  for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
    assert_int_equal(setup(state), 0);
    struct engine *e = open_engine();
    struct ff_handle handle;
    (void)submit(e, 0, 0);
    assert_true(claim(e, &handle));
    fail_task(e, &handle);
    world.clock += steps[i];
    pass(900);
    settle(e);
    assert_false(claim(e, &handle));
    pass(200);
    settle(e);
    assert_true(claim(e, &handle));
    fail_task(e, &handle);
    engine_close(e);
  }
}

/* The engine is killed and the clock corrected by two minutes. Existing records stay in the past, and their times
 * shift with the clock. */
static void an_opened_store_knows_what_came_before(void **state) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result now;
  (void)state;
  struct engine *e = open_engine();
  struct ff_id id = submit(e, 0, 0);
  assert_int_equal(created_at(e, &id), world.clock);
  engine_close(e);
  world.clock -= 120000;
  pass(10);
  e = open_engine();
  call(e, OP_server_time_ms, &args, &now);
  assert_int_equal(now.now_ms, world.clock);
  assert_true(created_at(e, &id) < world.clock);
  assert_true(created_at(e, &id) > world.clock - 100);
  settle(e);
  engine_close(e);
  pass(5000);
  e = open_engine(); /* the change was persisted */
  assert_true(llabs(created_at(e, &id) - (world.clock - 5000)) < 100);
  struct ff_id delayed = submit(e, world.clock + 2000, 0);
  struct ff_handle handle;
  assert_true(claim(e, &handle)); /* the first */
  pass(1900);
  settle(e);
  assert_false(claim(e, &handle));
  pass(200);
  settle(e);
  assert_true(claim(e, &handle));
  (void)delayed;
  engine_close(e);
}

/* Of the two checks of the doctor that report expired leases. */
static int count_passed_checks(struct engine *e) {
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result result;
  struct ff_error error;
  assert_int_equal(engine_call(e, OP_doctor, &args, &result, &error), FF_OK);
  int passed = 0;
  for (size_t i = 0; i < result.checks.count; i++) {
    const struct ff_check *check = &result.checks.items[i];
    if (text_equal_c(check->name, "leases") || text_equal_c(check->name, "stuck"))
      passed += check->status == FF_check_status_ok;
  }
  ff_clear(&result);
  return passed;
}

static void assert_nothing_is_overdue(struct engine *e) {
  assert_int_equal(count_passed_checks(e), 2);
}

/* Leases last 24 hours here, so a standstill of 4 hours protects a lease for 8 more. */
static void a_short_standstill_does_not_end_the_grace_of_a_long_one(void **state) {
  struct engine *e = open_engine();
  struct store_time *t = &engine_store(e)->time;
  struct ff_handle handle;
  (void)state;
  (void)submit(e, 0, 0);
  assert_true(claim(e, &handle));
  pass(25 * HOUR);
  store_time_held_up(t, world.boot - 24 * HOUR, world.boot);
  pass(3 * HOUR + 1);
  store_time_held_up(t, world.boot - 3 * HOUR - 1, world.boot);
  settle(e);
  assert_nothing_is_overdue(e);
  fail_task(e, &handle); /* needs the lease */
  engine_close(e);
}

static bool renews_after(struct engine *e, int64_t ms, const struct ff_handle *handle) {
  struct ff_renew_args args = FF_ARGS(renew);
  struct ff_renew_result result;
  struct ff_error error;
  args.handle = *handle;
  pass(ms);
  settle(e);
  if (engine_call(e, OP_renew, &args, &result, &error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static void a_server_waits_for_its_load_balancer(void **state) {
  struct engine *e = open_engine_as(true);
  struct ff_handle early, late, dead;
  (void)state;
  for (int i = 0; i < 3; i++) (void)submit(e, 0, 0);
  assert_true(claim_for(e, 15000, &late));
  engine_close(e);
  pass(20000);
  e = open_engine_as(true);
  assert_true(renews_after(e, 29000, &late));

  assert_true(claim_for(e, 15000, &early) && claim_for(e, 15000, &dead));
  pass(20000);
  atomic_store(&engine_store(e)->time.unreachable, true);
  assert_true(renews_after(e, 0, &early));
  assert_false(renews_after(e, 16000, &early)); /* a renewal ends the grace */
  assert_true(renews_after(e, 13000, &late));
  assert_false(renews_after(e, 2000, &dead));
  engine_close(e);
}

/* Returns a new engine. The previous one has leased runs for 15 seconds each, and was closed 25 seconds ago. */
static struct engine *open_after_outage(struct ff_handle *handles, struct ff_id *ids, int count) {
  struct engine *e = open_engine();
  for (int i = 0; i < count; i++) {
    ids[i] = submit(e, 0, 0);
    assert_true(claim_for(e, 15000, &handles[i]));
  }
  engine_close(e);
  pass(25000);
  return open_engine();
}

static struct engine *restart_after(struct engine *e, int64_t ms) {
  settle(e);
  engine_close(e);
  pass(ms);
  return open_engine();
}

/* L-65 */
static void an_engine_that_starts_after_an_outage_waits_for_renewals(void **state) {
  struct ff_handle handles[2];
  struct ff_id ids[2];
  struct engine *e = open_after_outage(handles, ids, 2);
  (void)state;
  settle(e);
  assert_nothing_is_overdue(e);
  assert_true(renews_after(e, 4900, &handles[0]));
  assert_false(renews_after(e, 200, &handles[1]));

  e = restart_after(e, 25000); /* the renewal has earned another grace period */
  assert_true(renews_after(e, 4900, &handles[0]));
  engine_close(e);
}

/* L-66 */
static void short_lived_engines_share_one_grace_period(void **state) {
  struct ff_handle handles[2];
  struct ff_id ids[2];
  struct engine *e = open_after_outage(handles, ids, 2);
  (void)state;
  for (int i = 0; i < 4; i++) e = restart_after(e, 1200);
  assert_true(renews_after(e, 0, &handles[0]));
  e = restart_after(e, 400);
  assert_false(renews_after(e, 0, &handles[1]));
  engine_close(e);
}

static bool is_reclaimable(struct engine *e, const struct ff_id *id) {
  struct ff_auto_reclaim_args args = FF_ARGS(auto_reclaim);
  struct ff_auto_reclaim_result result;
  args.execution_id = ff_text(id->text);
  call(e, OP_auto_reclaim, &args, &result);
  return result.outcome != FF_outcome_not_reclaimable;
}

static bool can_mark_expired(struct engine *e, const struct ff_id *id) {
  struct ff_mark_lease_expired_if_due_args args = FF_ARGS(mark_lease_expired_if_due);
  struct ff_mark_lease_expired_if_due_result result;
  args.execution_id = ff_text(id->text);
  call(e, OP_mark_lease_expired_if_due, &args, &result);
  return result.outcome == FF_outcome_marked_expired;
}

/* L-66. No scanner runs here. */
static void a_request_to_reclaim_begins_the_grace_period(void **state) {
  struct ff_handle handles[2];
  struct ff_id ids[2];
  struct engine *e = open_after_outage(handles, ids, 2);
  (void)state;
  assert_false(is_reclaimable(e, &ids[0]));
  assert_false(can_mark_expired(e, &ids[1]));
  engine_close(e);
  pass(5100);
  e = open_engine();
  assert_true(is_reclaimable(e, &ids[0]));
  assert_true(can_mark_expired(e, &ids[1]));
  engine_close(e);
}

static void a_new_engine_reports_an_abandoned_lease(void **state) {
  struct ff_handle handle;
  struct ff_id id;
  struct engine *e = open_after_outage(&handle, &id, 1);
  (void)state;
  engine_close(e);
  pass(HOUR);
  e = open_engine();
  assert_int_equal(count_passed_checks(e), 0);
  engine_close(e);
}

static struct ff_handle claim_with_timeout(struct engine *e) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_handle handle;
  args.lane_id = TEXT_LIT("l");
  args.policy = TEXT_LIT("{\"timeout_policy\":{\"attempt_timeout_ms\":5000}}");
  call(e, OP_submit, &args, &result);
  assert_true(claim_for(e, 30000, &handle));
  return handle;
}

static bool completes_after(struct engine *e, int64_t ms, const struct ff_handle *handle) {
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  struct ff_error error;
  args.handle = *handle;
  pass(ms);
  settle(e);
  if (engine_call(e, OP_complete, &args, &result, &error) != FF_OK) return false;
  ff_clear(&result);
  return true;
}

static void a_timeout_waits_for_results_after_an_outage(void **state) {
  struct engine *e = open_engine();
  struct ff_handle finished = claim_with_timeout(e), hanging = claim_with_timeout(e);
  (void)state;
  pass(12000);
  atomic_store(&engine_store(e)->time.unreachable, true);
  struct ff_handle after_outage = claim_with_timeout(e);
  assert_false(completes_after(e, 8000, &after_outage));
  assert_true(completes_after(e, 1000, &finished));
  assert_false(completes_after(e, 4000, &hanging)); /* its lease is still valid */
  engine_close(e);
}

static void an_earlier_outage_does_not_postpone_a_timeout(void **state) {
  struct engine *e = open_engine();
  struct ff_handle slow = claim_with_timeout(e);
  (void)state;
  pass(2900);
  atomic_store(&engine_store(e)->time.unreachable, true);
  (void)claim_with_timeout(e);
  assert_false(completes_after(e, 2200, &slow));
  engine_close(e);
}

static void an_engine_that_starts_after_an_outage_waits_for_results(void **state) {
  struct engine *e = open_engine();
  struct ff_handle finished = claim_with_timeout(e), hanging = claim_with_timeout(e);
  (void)state;
  engine_close(e);
  pass(12000);
  e = open_engine();
  assert_true(completes_after(e, 9000, &finished));
  assert_false(completes_after(e, 2000, &hanging));
  engine_close(e);
}

static void a_result_is_accepted_after_an_outage_that_outlasts_the_lease(void **state) {
  struct engine *e = open_engine();
  struct ff_handle finished = claim_with_timeout(e), hanging = claim_with_timeout(e);
  (void)state;
  e = restart_after(e, 40000);
  e = restart_after(e, 6000);
  assert_true(completes_after(e, 3000, &finished));
  assert_false(completes_after(e, 2000, &hanging));
  engine_close(e);
}

/* Allows for several pages of the scan that adjusts dates, and for a second scan that covers writers that had not
 * seen the jump. */
static void settle_dates(struct engine *e) {
  for (int i = 0; i < 20; i++) {
    pass(600);
    settle(e);
  }
}

static uint32_t claim_all(struct engine *e) {
  struct ff_handle handle;
  uint32_t count = 0;
  while (claim(e, &handle)) count++;
  return count;
}

static void dates_keep_to_a_clock_that_is_set(void **state) {
  enum { MANY = 600 };
  (void)state;
  struct engine *e = open_engine();
  for (int i = 0; i < MANY; i++) (void)submit(e, world.clock + HOUR, 0);
  (void)submit(e, 0, HOUR);
  world.clock += HOUR;
  settle_dates(e);
  assert_int_equal(claim_all(e), MANY); /* excludes the run that waits for an hour */
  (void)submit(e, world.clock + HOUR, 0);
  world.clock -= HOUR;
  pass(10);
  settle(e);
  engine_close(e); /* interrupted during the scan, then reopened */
  e = open_engine();
  settle_dates(e);
  pass(HOUR);
  settle(e);
  assert_int_equal(claim_all(e), 1); /* the hour is over */
  pass(HOUR);
  settle(e);
  assert_int_equal(claim_all(e), 1); /* the clock has reached the date */
  engine_close(e);
}

/* The clock and the time since boot don't tick together, so the estimate can reach the expiry before the clock does. */
static void a_completion_in_the_last_millisecond_finds_the_lease_expired(void **state) {
  struct engine *e = open_engine();
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  struct ff_error error;
  (void)state;
  (void)submit(e, 0, 0);
  assert_true(claim_for(e, 400, &args.handle));
  pass(399);
  world.boot++;
  assert_int_not_equal(engine_call(e, OP_complete, &args, &result, &error), FF_OK);
  assert_string_equal(ff_code_name(error.code), "lease_expired");
  engine_close(e);
}

#define TEST(name) cmocka_unit_test(name)
int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(time_is_the_clock_until_it_is_set),
      TEST(a_step_does_not_move_the_time),
      TEST(drift_is_followed),
      TEST(it_never_goes_back),
      TEST(a_slow_answer_is_no_step),
      TEST(an_answer_from_before_a_step_changes_nothing),
      TEST(a_store_goes_on_behind_what_it_holds),
      TEST(oversleeping_is_a_standstill),
      TEST(an_outage_of_the_store_is_a_standstill),
      TEST(a_retry_comes_when_the_clock_was_set_back),
      cmocka_unit_test_setup(an_opened_store_knows_what_came_before, setup),
      cmocka_unit_test_setup(a_timeout_waits_for_results_after_an_outage, setup),
      cmocka_unit_test_setup(an_earlier_outage_does_not_postpone_a_timeout, setup),
      cmocka_unit_test_setup(an_engine_that_starts_after_an_outage_waits_for_results, setup),
      cmocka_unit_test_setup(a_result_is_accepted_after_an_outage_that_outlasts_the_lease, setup),
      cmocka_unit_test_setup(an_engine_that_starts_after_an_outage_waits_for_renewals, setup),
      cmocka_unit_test_setup(short_lived_engines_share_one_grace_period, setup),
      cmocka_unit_test_setup(a_request_to_reclaim_begins_the_grace_period, setup),
      cmocka_unit_test_setup(a_new_engine_reports_an_abandoned_lease, setup),
      cmocka_unit_test_setup(a_short_standstill_does_not_end_the_grace_of_a_long_one, setup),
      cmocka_unit_test_setup(a_server_waits_for_its_load_balancer, setup),
      cmocka_unit_test_setup(dates_keep_to_a_clock_that_is_set, setup),
      cmocka_unit_test_setup(a_completion_in_the_last_millisecond_finds_the_lease_expired, setup),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
