/*
 * What GET /metrics tells of an engine at work: every metric after something it counts has
 * happened, on a server over a memory store. Counts belong to the process: tests look at what is
 * added, or use a lane of their own.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "api/api.h"
#include "base/metrics.h"
#include "engine/background/sample_queues.h"
#include "engine/common/base.h"
#include "engine/engine.h"
#include "test/lib/server_world.h"

/* ---- reading ---- */

/* Reading the statistics stores the latest outcomes. */
static void store_outcomes(void) {
  struct ff_read_stats_args args = FF_ARGS(read_stats);
  assert_int_equal(ff_read_stats(world.engine, &args, NULL, NULL), FF_OK);
}

static void scrape(void) {
  assert_ask("GET /metrics", "", NULL, 200, "# TYPE ff_build_info gauge\n");
}

/* The value of a sample, named as it is written; -1 when it is not there. */
static double told(const char *sample) {
  size_t len = strlen(sample);
  for (const char *at = reply.body; (at = strstr(at, sample)); at += len)
    if (at[-1] == '\n' && at[len] == ' ') return strtod(at + len, NULL);
  return -1;
}

static void assert_told(const char *sample, double value) {
  if (told(sample) != value) fail_msg("%s is %g, not %g", sample, told(sample), value);
}

static void assert_some(const char *sample) {
  if (told(sample) <= 0) fail_msg("%s is %g", sample, told(sample));
}

/* ---- doing ---- */

#define MUST(call)                                                                     \
  do {                                                                                 \
    struct ff_error error_;                                                            \
    struct ff_error *e = &error_;                                                      \
    if ((call) != FF_OK) fail_msg("%s: %s %s", #call, ff_code_name(e->code), e->detail); \
  } while (0)

static struct ff_id submit(const char *lane, const char *policy) {
  struct ff_submit_result r;
  MUST(ff_submit(world.engine,
                 FF_WITH(submit, .lane_id = ff_text(lane), .policy = ff_text(policy)), &r, e));
  struct ff_id id = r.execution_id;
  ff_clear(&r);
  return id;
}

/* Its handle; empty when there was nothing. */
static struct ff_handle claim(const char *lane) {
  struct ff_claim_result r;
  struct ff_handle handle = {0};
  MUST(ff_claim(world.engine,
                FF_WITH(claim, .lane_id = ff_text(lane), .worker_id = ff_text("w"),
                        .worker_instance_id = ff_text("i"), .lease_ttl_ms = 60000),
                &r, e));
  if (r.outcome == FF_outcome_claimed) handle = r.handle;
  ff_clear(&r);
  return handle;
}

static struct ff_handle start(const char *lane, const char *policy) {
  (void)submit(lane, policy);
  return claim(lane);
}

/* ---- steps ---- */

static void steps(void **state) {
  struct ff_handle h = start("steps", NULL);
  struct ff_str again = ff_text("{\"max_retries\":1}");
  (void)state;
  for (int i = 0; i < 2; i++) /* the repeat ends nothing */
    MUST(ff_save_step(world.engine, FF_WITH(save_step, .handle = h, .name = ff_text("a")), NULL,
                      e));
  for (int i = 0; i < 2; i++) /* again, then for good */
    MUST(ff_fail_step(world.engine,
                      FF_WITH(fail_step, .handle = h, .name = ff_text("b"),
                              .retry_policy_json = again),
                      NULL, e));
  store_outcomes();
  scrape();
  assert_told("ff_step_outcome_total{lane=\"steps\",outcome=\"done\"}", 1);
  assert_told("ff_step_outcome_total{lane=\"steps\",outcome=\"retry\"}", 1);
  assert_told("ff_step_outcome_total{lane=\"steps\",outcome=\"failed\"}", 1);
}

/* ---- claims and attempts ---- */

/* M-5, M-7, M-22 */
static void attempts(void **state) {
  (void)state;
  struct ff_handle h = start("ends", NULL);
  for (int i = 0; i < 2; i++) /* the repeat is no second end */
    MUST(ff_complete(world.engine, FF_WITH(complete, .handle = h), NULL, e));
  h = start("ends", NULL);
  MUST(ff_fail(world.engine, FF_WITH(fail, .handle = h, .reason = ff_text("no")), NULL, e));
  h = start("ends", NULL);
  MUST(ff_fail(world.engine,
               FF_WITH(fail, .handle = h, .reason = ff_text("late"), .detail = ff_text("slow_api"),
                       .failure_class = FF_failure_class_timeout),
               NULL, e));
  h = start("ends", NULL);
  MUST(ff_cancel(world.engine, FF_WITH(cancel, .handle = h), NULL, e));
  h = start("ends", "{\"retry_policy\":{\"max_retries\":1,\"backoff\":{\"type\":\"fixed\","
                    "\"delay_ms\":60000}}}");
  MUST(ff_fail(world.engine, FF_WITH(fail, .handle = h, .reason = ff_text("no")), NULL, e));
  (void)claim("ends");          /* finds nothing, and counts */
  (void)claim("never-made-up"); /* a lane that nobody registered has no name of its own */
  store_outcomes();
  scrape();
  assert_told("ff_attempt_outcome_total{lane=\"ends\",outcome=\"ok\"}", 1);
  assert_told("ff_attempt_outcome_total{lane=\"ends\",outcome=\"error\"}", 1);
  assert_told("ff_attempt_outcome_total{lane=\"ends\",outcome=\"timeout\"}", 1);
  assert_told("ff_attempt_outcome_total{lane=\"ends\",outcome=\"cancelled\"}", 1);
  assert_told("ff_attempt_outcome_total{lane=\"ends\",outcome=\"retry\"}", 1);
  assert_told("ff_claim_to_end_seconds_count{lane=\"ends\"}", 5);
  assert_told("ff_wait_to_claim_seconds_count{lane=\"ends\"}", 5);
  assert_told("ff_wait_to_claim_seconds_bucket{lane=\"ends\",le=\"+Inf\"}", 5);
  assert_told("ff_claim_from_grant_duration_seconds_count{lane=\"ends\"}", 6);
  assert_some("ff_claim_from_grant_duration_seconds_count{lane=\"other\"}");
  assert_null(strstr(reply.body, "never-made-up"));
}

static void *submit_later(void *user) {
  struct timespec pause = {1, 500000000};
  nanosleep(&pause, NULL);
  (void)submit(user, NULL);
  return NULL;
}

/* M-5: the time a claim waits for work is not its duration. */
static void waiting_claims(void **state) {
  (void)state;
  pthread_t thread;
  char lane[] = "waits";
  (void)start(lane, NULL);
  assert_int_equal(pthread_create(&thread, NULL, submit_later, lane), 0);
  MUST(ff_claim(world.engine,
                FF_WITH(claim, .lane_id = ff_text(lane), .worker_id = ff_text("w"),
                        .worker_instance_id = ff_text("i"), .lease_ttl_ms = 60000,
                        .max_wait_ms = 30000),
                NULL, e));
  pthread_join(thread, NULL);
  scrape();
  assert_told("ff_claim_from_grant_duration_seconds_count{lane=\"waits\"}", 2);
  assert_told("ff_claim_from_grant_duration_seconds_bucket{lane=\"waits\",le=\"1\"}", 2);
}

/* M-6 */
static void renewals(void **state) {
  (void)state;
  struct ff_handle h = start("renewals", NULL), malformed = {0};
  scrape();
  double ok = told("ff_lease_renewal_total{outcome=\"ok\"}");
  double err = told("ff_lease_renewal_total{outcome=\"err\"}");
  MUST(ff_renew(world.engine, FF_WITH(renew, .handle = h), NULL, e));
  MUST(ff_renew(world.engine, FF_WITH(renew, .handle = h), NULL, e));
  MUST(ff_complete(world.engine, FF_WITH(complete, .handle = h), NULL, e));
  assert_int_not_equal(ff_renew(world.engine, FF_WITH(renew, .handle = h), NULL, NULL), FF_OK);
  assert_int_not_equal(ff_renew(world.engine, FF_WITH(renew, .handle = malformed), NULL, NULL),
                       FF_OK);
  scrape();
  assert_told("ff_lease_renewal_total{outcome=\"ok\"}", ok + 2);
  assert_told("ff_lease_renewal_total{outcome=\"err\"}", err + 1);
}

/* ---- limits ---- */

#define UUID "01234567-89ab-7cde-8f00-00000000000"

static void spend(uint64_t amount, const char *key) {
  struct ff_budget_amount items[] = {{ff_text("metric_tokens"), amount}};
  MUST(ff_report_usage_admin(world.engine,
                             FF_WITH(report_usage_admin, .budget_id = ff_text(UUID "1"),
                                     .deltas = {items, 1}, .dedup_key = ff_text(key)),
                             NULL, e));
}

/* M-9 */
static void budgets(void **state) {
  (void)state;
  struct ff_budget_limit limits[] = {
      {.dimension = ff_text("metric_tokens"), .hard_limit = 100, .soft_limit = 50}};
  MUST(ff_create_budget(world.engine,
                        FF_WITH(create_budget, .budget_id = ff_text(UUID "1"),
                                .scope_type = ff_text("tenant"), .scope_id = ff_text("t"),
                                .limits = {limits, 1}),
                        NULL, e));
  spend(10, "a");
  spend(50, "b"); /* soft */
  spend(50, "b"); /* a repeat */
  spend(90, "c"); /* hard */
  scrape();
  assert_told("ff_budget_hit_total{dimension=\"metric_tokens\"}", 2);
}

static void admit(const char *execution, uint64_t rate, uint64_t cap) {
  MUST(ff_check_admission(world.engine,
                          FF_WITH(check_admission, .quota_policy_id = ff_text(UUID "2"),
                                  .execution_id = ff_text(execution), .window_seconds = 60,
                                  .rate_limit = rate, .concurrency_cap = cap),
                          NULL, e));
}

/* M-10 */
static void quotas(void **state) {
  (void)state;
  scrape();
  double rate = told("ff_quota_hit_total{reason=\"rate\"}");
  double concurrency = told("ff_quota_hit_total{reason=\"concurrency\"}");
  admit("{fp:1}:" UUID "3", 2, 1);
  admit("{fp:1}:" UUID "4", 2, 1);
  admit("{fp:1}:" UUID "5", 1, 9);
  scrape();
  assert_told("ff_quota_hit_total{reason=\"rate\"}", rate + 1);
  assert_told("ff_quota_hit_total{reason=\"concurrency\"}", concurrency + 1);
}

/* ---- flows ---- */

/* An empty flow, and an execution that can join it. */
static void make_flow(const char *uuid, struct ff_id *flow, struct ff_id *member) {
  struct ff_create_flow_result made;
  struct ff_submit_result down;
  MUST(ff_create_flow(world.engine,
                      FF_WITH(create_flow, .flow_id = ff_text(uuid), .flow_kind = ff_text("k"),
                              .namespace_ = ff_text("n")),
                      &made, e));
  *flow = made.flow_id;
  MUST(ff_submit(world.engine,
                 FF_WITH(submit, .lane_id = ff_text("flows"), .flow_id = ff_text(flow->text)),
                 &down, e));
  *member = down.execution_id;
  ff_clear(&down);
  ff_clear(&made);
}

/* M-11, FP-6 */
static void edge_policies(void **state) {
  (void)state;
  struct ff_id flow, down;
  scrape();
  double before = told("ff_edge_group_policy_total{policy=\"any_of\"}");
  make_flow(UUID "6", &flow, &down);
  for (int i = 0; i < 2; i++) /* the second changes nothing */
    MUST(ff_set_edge_group_policy(
        world.engine,
        FF_WITH(set_edge_group_policy, .flow_id = ff_text(flow.text),
                .downstream_execution_id = ff_text(down.text),
                .policy = ff_text("{\"kind\":\"any_of\",\"on_satisfied\":\"let_run\"}")),
        NULL, e));
  scrape();
  assert_told("ff_edge_group_policy_total{policy=\"any_of\"}", before + 1);
}

/* M-12, M-13, FS-7 */
static void siblings(void **state) {
  (void)state;
  const struct ff_graph_member members[] = {
      {.name = ff_text("a"), .lane_id = ff_text("winner")},
      {.name = ff_text("b"), .lane_id = ff_text("losers")},
      {.name = ff_text("c"), .lane_id = ff_text("losers")},
      {.name = ff_text("d"),
       .lane_id = ff_text("down"),
       .edge_policy = ff_text("{\"kind\":\"any_of\",\"on_satisfied\":\"cancel_remaining\"}")}};
  const struct ff_graph_edge edges[] = {{.upstream = ff_text("a"), .downstream = ff_text("d")},
                                        {.upstream = ff_text("b"), .downstream = ff_text("d")},
                                        {.upstream = ff_text("c"), .downstream = ff_text("d")}};
  static const char sent[] =
      "ff_sibling_cancel_dispatched_total{reason=\"sibling_quorum_satisfied\"}";
  static const char became[] = "ff_sibling_cancel_disposition_total{disposition=\"cancelled\"}";
  scrape();
  double sent_before = told(sent), became_before = told(became);
  MUST(ff_create_flow_graph(world.engine,
                            FF_WITH(create_flow_graph, .flow_id = ff_text(UUID "8"),
                                    .flow_kind = ff_text("k"), .namespace_ = ff_text("n"),
                                    .members = {members, 4}, .edges = {edges, 3}),
                            NULL, e));
  struct ff_handle h = claim("winner");
  MUST(ff_complete(world.engine, FF_WITH(complete, .handle = h), NULL, e));
  scrape();
  assert_told(sent, sent_before + 2);
  assert_told(became, became_before + 2);
}

/* M-14 */
static void sibling_groups(void **state) {
  (void)state;
  static const char none[] = "ff_sibling_cancel_reconcile_total{action=\"no_op\"}";
  struct ff_id flow, down;
  char partition[16];
  scrape();
  double before = told(none);
  make_flow(UUID "7", &flow, &down);
  snprintf(partition, sizeof partition, "%.*s", (int)(strchr(down.text, '}') - down.text) + 1,
           down.text);
  MUST(ff_reconcile_sibling_cancel_group(
      world.engine,
      FF_WITH(reconcile_sibling_cancel_group, .flow_partition = ff_text(partition),
              .flow_id = ff_text(flow.text), .downstream_execution_id = ff_text(down.text)),
      NULL, e));
  scrape();
  assert_told(none, before + 1);
}

/* ---- what is looked at ---- */

/* M-20, M-21, M-23 */
static void gauges(void **state) {
  (void)state;
  struct timespec pause = {0, 20000000};
  struct ff_str lanes[] = {ff_text("gauges")};
  struct ff_handle done = start("gauges", NULL);
  MUST(ff_complete(world.engine, FF_WITH(complete, .handle = done), NULL, e));
  (void)start("gauges", NULL);
  for (int i = 0; i < 3; i++) (void)submit("gauges", NULL);
  MUST(ff_submit(world.engine,
                 FF_WITH(submit, .lane_id = lanes[0], .delay_until = clock_wall_ms() + 600000),
                 NULL, e));
  MUST(ff_register_worker(world.engine,
                          FF_WITH(register_worker, .worker_id = ff_text("w"),
                                  .worker_instance_id = ff_text("i"), .lanes = {lanes, 1},
                                  .liveness_ttl_ms = 60000, .namespace_ = ff_text("n")),
                          NULL, e));
  nanosleep(&pause, NULL);
  scrape();
  assert_told("ff_executions{lane=\"gauges\",state=\"waiting\"}", 3);
  assert_told("ff_executions{lane=\"gauges\",state=\"active\"}", 1);
  assert_told("ff_executions{lane=\"gauges\",state=\"delayed\"}", 1);
  assert_told("ff_executions{lane=\"gauges\",state=\"suspended\"}", 0);
  assert_true(told("ff_oldest_waiting_seconds{lane=\"gauges\"}") >= 0.02);
  assert_told("ff_workers_alive", 1);
  assert_told("ff_cancel_backlog_depth", 0);
  assert_told("ff_stream_ops_in_flight", 0);
  assert_told("ff_event_streams", 0);
}

static _Atomic int64_t clock_now_ms = 1700000000000;
static _Atomic bool fetches_fail;
static int64_t test_clock(void *user) {
  (void)user;
  return clock_now_ms;
}
static enum ff_rc before_fetch(void *user, struct ff_error *e) {
  (void)user;
  return fetches_fail ? error_set(e, FF_CODE_transport, "not now") : FF_OK;
}

/* On a slow machine a sweep may still be under way: it rests for many times what a page took. */
static void assert_backlog_later(struct engine *engine, uint64_t expected) {
  static const struct ff_engine_stats_args args = {.size = sizeof args};
  struct timespec pause = {0, 5000000};
  for (int i = 0; i < 12000; i++) {
    struct ff_engine_stats_result stats;
    clock_now_ms += 20000;
    MUST(engine_call(engine, OP_engine_stats, &args, &stats, e));
    ff_clear(&stats);
    if (metric_get(METRIC_cancel_backlog, 0, 0) == expected) return;
    nanosleep(&pause, NULL);
  }
  assert_int_equal(metric_get(METRIC_cancel_backlog, 0, 0), expected);
}

/* M-4, FB-7: a cancelled flow that owes its members; what cannot be read leaves the gauge alone. */
static void cancels_owed(void **state) {
  (void)state;
  enum { MEMBERS = 1000 }; /* more than one transaction cancels */
  static struct ff_graph_member members[MEMBERS];
  static char names[MEMBERS][12];
  static const struct store_faults faults = {.before_fetch = before_fetch};
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .faults = &faults};
  struct engine *engine;
  struct ff_create_flow_graph_result made;
  struct ff_cancel_flow_result cancelled;
  options.open.dev_mode = options.open.no_scanners = true;
  options.open.clock_ms = test_clock;
  MUST(engine_open(TEXT_LIT("memory:owed"), &options, &engine, e));
  for (int i = 0; i < MEMBERS; i++) {
    snprintf(names[i], sizeof names[i], "%d", i);
    members[i] = (struct ff_graph_member){.name = ff_text(names[i]), .lane_id = ff_text("owed")};
  }
  MUST(engine_call(engine, OP_create_flow_graph,
                   FF_WITH(create_flow_graph, .flow_id = ff_text(UUID "9"),
                           .flow_kind = ff_text("k"), .namespace_ = ff_text("n"),
                           .members = {members, MEMBERS}),
                   &made, e));
  assert_backlog_later(engine, 0);
  MUST(engine_call(engine, OP_cancel_flow,
                   FF_WITH(cancel_flow, .flow_id = ff_text(made.flow_id.text),
                           .cancellation_policy = ff_text("cancel_all")),
                   &cancelled, e));
  ff_clear(&cancelled);
  ff_clear(&made);
  assert_backlog_later(engine, 1);
  metric_set(METRIC_cancel_backlog, 0, 0, 7);
  fetches_fail = true;
  assert_backlog_later(engine, 7);
  fetches_fail = false;
  assert_backlog_later(engine, 1);
  engine_close(engine);
}

/* More than can be counted while somebody waits: the rest follows by itself. */
static void many_executions(void **state) {
  (void)state;
  enum { BATCH = 500, BATCHES = 20 };
  struct ff_create_execution_args items[BATCH];
  for (int i = 0; i < BATCH; i++)
    items[i] = (struct ff_create_execution_args){.size = sizeof *items, .lane_id = ff_text("many")};
  for (int i = 0; i < BATCHES; i++)
    MUST(ff_create_executions(world.engine,
                              FF_WITH(create_executions, .items = {items, BATCH}), NULL, e));
  double seen = 0;
  for (int i = 0; i < 1200 && seen < BATCH * BATCHES; i++) {
    struct timespec pause = {0, 50000000};
    scrape();
    seen = told("ff_executions{lane=\"many\",state=\"waiting\"}");
    nanosleep(&pause, NULL);
  }
  assert_true(seen == BATCH * BATCHES);
}

static atomic_int rows_loaded, rows_at_once, most_at_once;
static enum ff_rc begin_rows(void *user, struct ff_error *error) {
  (void)user, (void)error;
  rows_at_once = 0;
  return FF_OK;
}
static const char *count_row(void *user, enum record_kind kind, const void *record) {
  (void)user, (void)kind, (void)record;
  rows_loaded++;
  if (++rows_at_once > most_at_once) most_at_once = rows_at_once;
  return NULL;
}

static atomic_bool held_back, all_asked;
static void hold_back(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct timespec pause = {0, 1000000};
  (void)user, (void)rc, (void)result, (void)error;
  held_back = true;
  while (!all_asked) nanosleep(&pause, NULL);
  rows_loaded = most_at_once = 0;
}
static void note_rows(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  (void)rc, (void)result, (void)error;
  *(atomic_int *)user = rows_loaded;
}

/* Who asks after a reader of the metrics waits for a few rows, not for the store. */
static void a_sweep_lets_others_go_first(void **state) {
  (void)state;
  enum { ENDED = 1000, LIVE = 10, WORKERS = 300 };
  static const struct store_faults faults = {.before_fetch = begin_rows, .spoiled = count_row};
  static const struct ff_ping_args ping = {sizeof ping};
  static const struct ff_engine_stats_args stats = {.size = sizeof stats};
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .faults = &faults};
  struct ff_str lane = ff_text("swept");
  struct timespec pause = {0, 5000000};
  struct engine *engine;
  struct ff_submit_result made;
  struct ff_cancel_execution_result cancelled;
  atomic_int before_stats = 0, before_ping = 0;
  options.open.dev_mode = options.open.no_scanners = true;
  MUST(engine_open(TEXT_LIT("memory:swept"), &options, &engine, e));
  for (int i = 0; i < ENDED + LIVE; i++) {
    MUST(engine_call(engine, OP_submit, FF_WITH(submit, .lane_id = lane), &made, e));
    if (i < ENDED)
      MUST(engine_call(engine, OP_cancel_execution,
                       FF_WITH(cancel_execution, .execution_id = ff_text(made.execution_id.text),
                               .reason = ff_text("r")),
                       &cancelled, e));
    ff_clear(&made);
  }
  for (int i = 0; i < WORKERS; i++) {
    char name[12];
    struct ff_register_worker_result registered;
    snprintf(name, sizeof name, "%d", i);
    MUST(engine_call(engine, OP_register_worker,
                     FF_WITH(register_worker, .worker_id = ff_text("w"),
                             .worker_instance_id = ff_text(name), .lanes = {&lane, 1},
                             .liveness_ttl_ms = 600000, .namespace_ = ff_text("n")),
                     &registered, e));
  }
  MUST(engine_call_async(engine, OP_ping, &ping, hold_back, NULL, e));
  while (!held_back) nanosleep(&pause, NULL);
  MUST(engine_call_async(engine, OP_engine_stats, &stats, note_rows, &before_stats, e));
  MUST(engine_call_async(engine, OP_ping, &ping, note_rows, &before_ping, e));
  all_asked = true;
  unsigned name = metric_name(METRIC_LABEL_lane, lane);
  for (int i = 0; i < 20000; i++) {
    if (metric_get(METRIC_executions, name, METRIC_state_waiting) == LIVE &&
        metric_get(METRIC_workers_alive, 0, 0) == WORKERS)
      break;
    nanosleep(&pause, NULL);
  }
  assert_int_equal(metric_get(METRIC_executions, name, METRIC_state_waiting), LIVE);
  assert_int_equal(metric_get(METRIC_workers_alive, 0, 0), WORKERS);
  engine_close(engine);
  assert_in_range(before_ping, 1, 300);
  assert_in_range(most_at_once, 1, 300);
  assert_true(before_stats >= before_ping);
}

/* M-20: the queue gauge reads no sleeping run. */
static void queue_runs_ignore_sleeping_runs(void **state) {
  (void)state;
  enum { SLEEPING = 50 };
  static const struct store_faults faults = {.spoiled = count_row};
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .faults = &faults};
  struct engine *engine;
  struct ff_submit_result made;
  struct ff_metrics text;
  options.open.dev_mode = options.open.no_scanners = options.manual = true;
  MUST(engine_open(TEXT_LIT("memory:sleeping"), &options, &engine, e));
  for (int i = 0; i <= SLEEPING; i++) {
    int64_t until = i ? clock_wall_ms() + 3600000 : 0;
    MUST(engine_call(engine, OP_submit,
                     FF_WITH(submit, .lane_id = ff_text("swept"), .delay_until = until), &made, e));
    ff_clear(&made);
  }
  rows_loaded = 0;
  queue_sample_step(engine, SWEEP_LINES);
  queue_sample_step(engine, SWEEP_TREE);
  assert_in_range(rows_loaded, 1, SLEEPING - 1);
  engine_close(engine);
  ff_metrics_render(NULL, &text);
  assert_non_null(strstr(text.text.ptr, "ff_queue_runs{queue=\"swept\",state=\"waiting\"} 1\n"));
  ff_clear(&text);
}

/* M-3, M-24, M-25, M-15, M-8 */
static void the_machine(void **state) {
  (void)state;
  (void)submit("machine", NULL);
  MUST(ff_run_scanner(world.engine, FF_WITH(run_scanner, .name = (struct ff_str){0}), NULL, e));
  scrape();
  static const char *const scanners[] = {"delayed_promoter", "lease_expiry", "cancel_reconciler",
                                         "budget_reset", "unblock", "quota_reconciler"};
  for (size_t i = 0; i < ARRAY_LEN(scanners); i++) {
    char sample[128];
    snprintf(sample, sizeof sample, "ff_scanner_cycle_total{scanner=\"%s\"}", scanners[i]);
    assert_some(sample);
    double cycles = told(sample);
    snprintf(sample, sizeof sample, "ff_scanner_cycle_duration_seconds_count{scanner=\"%s\"}",
             scanners[i]);
    assert_told(sample, cycles);
    snprintf(sample, sizeof sample, "ff_scanner_errors_total{scanner=\"%s\"}", scanners[i]);
    assert_told(sample, 0);
  }
  assert_some("ff_store_call_seconds_count{op=\"fetch\"}");
  assert_some("ff_store_call_seconds_count{op=\"apply\"}");
  assert_told("ff_store_conflicts_total", 0);
  assert_told("ff_shutdown_timeout_total", 0);
  assert_told("ff_worker_at_capacity_total", 0);
}

/* ---- other processes than the server ---- */

static int work_once(struct ff_job *job, void *user) {
  (void)job;
  ff_runtime_stop(*(struct ff_runtime **)user, 1000);
  return 0;
}

/* M-8 */
static void a_full_worker(void **state) {
  (void)state;
  struct ff_runtime *runtime;
  struct ff_str lanes[] = {ff_text("full")};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  uint64_t before = metric_get(METRIC_worker_at_capacity, 0, 0);
  options.lane_ids = (struct ff_strs){lanes, 1};
  (void)submit("full", NULL);
  MUST(ff_runtime_new(world.engine, &options, &runtime, e));
  ff_runtime_on(runtime, NULL, work_once, &runtime);
  MUST(ff_runtime_run(runtime, e));
  ff_runtime_free(runtime);
  assert_int_equal(metric_get(METRIC_worker_at_capacity, 0, 0), before + 1);
}

/* M-30 */
static void served_by_a_program(void **state) {
  (void)state;
  static const char request[] = "GET /metrics HTTP/1.1\r\nHost: worker-7.example:9100\r\n\r\n";
  struct ff_metrics_server *server;
  struct ff_metrics text;
  struct ff_error error;
  uint16_t port = world.port;
  (void)submit("program", NULL);
  MUST(ff_metrics_serve("127.0.0.1:0", world.engine, &server, e));
  world.port = (uint16_t)ff_metrics_port(server);
  int fd = wire_connect(world.port);
  wire_send(fd, request, sizeof request - 1);
  wire_read(fd, &reply);
  wire_close(fd);
  assert_int_equal(reply.status, 200);
  assert_told("ff_executions{lane=\"program\",state=\"waiting\"}", 1);
  assert_told("ff_build_info{version=\"0.7.0\",backend=\"memory\"}", 1);
  assert_ask("GET /healthz", "", NULL, 200, NULL);
  assert_ask("GET /readyz", "", NULL, 404, NULL);
  assert_int_equal(ask("GET /v1/executions", "", NULL), 404);
  assert_int_equal(ask("POST /v1/ops/ping", JSON, "{}"), 404);
  ff_metrics_stop(server);
  world.port = port;
  ff_metrics_render(NULL, &text);
  assert_non_null(strstr(text.text.ptr, "\nff_executions{lane=\"program\",state=\"waiting\"} 1\n"));
  ff_clear(&text);
  static const char *const wrong[] = {"", "9100", "127.0.0.1:", "::1:9100", "127.0.0.1:70000"};
  for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
    assert_int_equal(ff_metrics_serve(wrong[i], NULL, &server, &error), FF_CONFIG);
    assert_string_equal(error.field, "address");
    assert_null(server);
  }
  ff_metrics_stop(NULL);
}

static void *wait_for_work(void *user) {
  (void)user;
  (void)ff_claim(world.engine,
                 FF_WITH(claim, .lane_id = ff_text("idle"), .worker_id = ff_text("w"),
                         .worker_instance_id = ff_text("i"), .lease_ttl_ms = 60000,
                         .max_wait_ms = 30000),
                 NULL, NULL);
  return NULL;
}

/* M-15: a claim that waits cannot be answered in no time. */
static void an_impatient_stop(void **state) {
  (void)state;
  uint64_t before = metric_get(METRIC_shutdown_timeout, 0, 0);
  pthread_t thread;
  assert_int_equal(pthread_create(&thread, NULL, wait_for_work, NULL), 0);
  world_await_claim();
  assert_int_equal(ff_shutdown_prepare(world.engine, 0, NULL), FF_TIMEOUT);
  assert_int_equal(metric_get(METRIC_shutdown_timeout, 0, 0), before + 1);
  pthread_join(thread, NULL);
}

/* Labels are bounded. */
static void too_many_names(void **state) {
  (void)state;
  metric_add_to(METRIC_budget_hit, ff_text("other"), 0, 1000); /* a real name, before the overflow */
  for (int i = 0; i < 60; i++) {
    char name[32];
    snprintf(name, sizeof name, "made-up-%d", i);
    metric_add_to(METRIC_budget_hit, ff_text(name), 0, 1);
  }
  metric_add_to(METRIC_store_errors, ff_text("a\"b\\c\n"), 0, 1);
  scrape();
  assert_some("ff_budget_hit_total{dimension=\"made-up-1\"}");
  uint64_t overflow = metric_get(METRIC_budget_hit, METRIC_NAMES - 1, 0);
  assert_true(overflow > 0);
  assert_told("ff_budget_hit_total{dimension=\"other\"}", 1000 + (double)overflow);
  assert_told("ff_budget_hit_total{dimension=\"made-up-59\"}", -1);
  assert_told("ff_store_errors_total{kind=\"a\\\"b\\\\c\\n\"}", 1);
}

/* Last of all: an answer of so many lines is more than scrape() reads. */
static void too_much_work(void **state) {
  struct buffer text;
  struct arena arena;
  (void)state;
  arena_init(&arena);
  struct ff_str other = ff_text("other");
  metric_add_to(METRIC_work_duration, metric_work(&arena, other, other, other), 0, 1);
  for (int i = 0; i < 110; i++) {
    struct ff_str kind = arena_printf(&arena, "made-up-%d", i);
    struct ff_str work = metric_work(&arena, ff_text("n"), kind, ff_text("l\"m"));
    metric_add_to(METRIC_work_duration, work, 0, 7200000000); /* two hours */
  }
  buffer_init(&text);
  metrics_render(&text);
  buffer_append_char(&text, '\0');
#define OF(namespace, kind, lane) \
  "{namespace=\"" namespace "\",kind=\"" kind "\",lane=\"" lane "\""
#define HAS(sample) assert_non_null(strstr(text.ptr, "\nff_work_duration_seconds_" sample "\n"))
  HAS("bucket" OF("n", "made-up-1", "l\\\"m") ",le=\"3600\"} 0");
  HAS("bucket" OF("n", "made-up-1", "l\\\"m") ",le=\"21600\"} 1");
  HAS("sum" OF("n", "made-up-1", "l\\\"m") "} 7200.000000");
  static const char others[] = "\nff_work_duration_seconds_count" OF("other", "other", "other");
  const char *series = strstr(text.ptr, others);
  assert_non_null(series);
  assert_null(strstr(series + 1, others));
  assert_null(strstr(text.ptr, "made-up-109"));
  buffer_fini(&text);
  arena_fini(&arena);
}

/* First of all, before anything was counted: a gauge that nobody has set says nothing, not 0. */
static void unknown_gauges(void **state) {
  struct buffer text;
  (void)state;
  buffer_init(&text);
  (void)metric_name(METRIC_LABEL_lane, TEXT_LIT("early"));
  metrics_render(&text);
  buffer_append_char(&text, '\0');
  assert_non_null(strstr(text.ptr, "# TYPE ff_executions gauge\n"));
  assert_null(strstr(text.ptr, "\nff_executions{"));
  assert_null(strstr(text.ptr, "\nff_workers_alive "));
  assert_null(strstr(text.ptr, "\nff_attempt_outcome_total{"));
  assert_non_null(strstr(text.ptr, "\nff_store_conflicts_total 0"));
  buffer_fini(&text);
}

int main(void) {
#define OPEN(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(unknown_gauges),
      OPEN(steps),
      OPEN(attempts),  OPEN(waiting_claims), OPEN(renewals),       OPEN(budgets),
      OPEN(quotas),    OPEN(edge_policies),  OPEN(siblings),       OPEN(sibling_groups),
      OPEN(gauges),    OPEN(many_executions), cmocka_unit_test(cancels_owed),
      cmocka_unit_test(a_sweep_lets_others_go_first),
      cmocka_unit_test(queue_runs_ignore_sleeping_runs),
      OPEN(the_machine),
      OPEN(a_full_worker), OPEN(served_by_a_program), OPEN(an_impatient_stop),
      OPEN(too_many_names), cmocka_unit_test(too_much_work)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
