/*
 * Writers on PostgreSQL that need the same budgets, quotas and executions: they wait for one another in one
 * order. Deadlock detection is set to an hour, so a deadlock makes the test time out.
 */
#include "test/store/faults.h"
#include "test/store/postgres_tools.h"

#include <unistd.h>

#include "flowfabric/flowfabric.h"

static const char *url_on(const char *schema) {
  static char url[256];
  snprintf(url, sizeof url,
           "postgres://ff:%s@127.0.0.1:%u/postgres?sslmode=disable&schema=%s"
           "&statement_timeout_ms=3600000&options=-c%%20deadlock_timeout%%3D1h",
           server.password, server.port[0], schema);
  return url;
}

/* ---- two transactions ---- */

struct writer {
  struct store_session *session;
  struct arena arena;
  struct ff_error error;
  struct record_get gets[2];
  struct record_write write;
  enum store_outcome outcome;
  pthread_t thread;
  /* Built in advance, because the threads must not allocate records concurrently. */
  const void *records[3];
};

static struct budget *budget(uint8_t n, uint64_t version) {
  struct budget *b = arena_alloc(&arena, sizeof *b);
  record_init(RECORD_KIND_budget, b);
  b->budget_id.b[0] = n;
  b->head.version = version;
  return b;
}

static void writer_open(struct writer *w, struct store *store) {
  *w = (struct writer){0};
  arena_init(&w->arena);
  assert_fine(store_session_open(store, STORE_RECALLER, &w->session, &error));
}

static void writer_close(struct writer *w) {
  store_session_close(w->session);
  arena_fini(&w->arena);
}

static enum ff_rc want(struct writer *w, enum record_kind kind, const void *key) {
  int64_t now;
  w->gets[0] = (struct record_get){.kind = kind, .key = key};
  return store_fetch(w->session, &w->arena, w->gets, 1, NULL, 0, &now, &w->error);
}

static enum ff_rc put(struct writer *w, enum record_write_kind how, enum record_kind kind,
                      const void *record) {
  uint64_t version = ((const struct record_head *)record)->version;
  w->write = (struct record_write){how, kind, record, how == RECORD_INSERT ? 0 : version - 1};
  struct store_group group = {
      .changes.writes = &w->write, .changes.write_count = 1, .changes.valid_until = INT64_MAX};
  enum ff_rc rc = store_apply(w->session, &group, 1, &w->error);
  w->outcome = group.outcome;
  return rc;
}

static void make(struct writer *w, enum record_kind kind, const void *record) {
  assert_fine(want(w, kind, record));
  assert_fine(put(w, RECORD_INSERT, kind, record));
  assert_int_equal(w->outcome, STORE_APPLIED);
}

static void *wants_the_second_too(void *user) {
  struct writer *w = user;
  if (!want(w, RECORD_KIND_budget, w->records[0]))
    (void)put(w, RECORD_UPDATE, RECORD_KIND_budget, w->records[1]);
  return NULL;
}

static void budgets_wanted_crosswise(void **state) {
  (void)state;
  struct place p;
  struct writer a, b;
  place_open(&p, url_on("budgets"), NULL);
  writer_open(&a, p.store);
  writer_open(&b, p.store);
  make(&a, RECORD_KIND_budget, budget(1, 1));
  make(&a, RECORD_KIND_budget, budget(2, 1));
  assert_fine(want(&a, RECORD_KIND_budget, budget(2, 1)));
  assert_fine(want(&b, RECORD_KIND_budget, budget(1, 1)));
  b.records[0] = budget(2, 1);
  b.records[1] = budget(1, 2);
  pthread_create(&b.thread, NULL, wants_the_second_too, &b);
  usleep(100000);
  assert_fine(want(&a, RECORD_KIND_budget, budget(1, 1)));
  assert_fine(put(&a, RECORD_UPDATE, RECORD_KIND_budget, budget(2, 2)));
  pthread_join(b.thread, NULL);
  assert_int_equal(b.outcome, STORE_APPLIED);
  assert_int_equal(a.outcome, STORE_APPLIED);
  writer_close(&a);
  writer_close(&b);
  place_close(&p);
}

static void *wants_both_at_once(void *user) {
  struct writer *w = user;
  int64_t now;
  w->gets[0] = (struct record_get){.kind = RECORD_KIND_execution, .key = w->records[0]};
  w->gets[1] = (struct record_get){.kind = RECORD_KIND_budget, .key = w->records[1]};
  if (!store_fetch(w->session, &w->arena, w->gets, 2, NULL, 0, &now, &w->error))
    (void)put(w, RECORD_UPDATE, RECORD_KIND_budget, w->records[2]);
  return NULL;
}

/* One process knows the execution and locks it when it writes it, the other has to load it. */
static void an_execution_known_to_one_of_two(void **state) {
  (void)state;
  struct place p, q;
  struct writer a, b;
  place_open(&p, url_on("known"), NULL);
  place_open(&q, url_on("known"), NULL);
  writer_open(&a, p.store);
  writer_open(&b, q.store);
  make(&a, RECORD_KIND_budget, budget(1, 1));
  make(&a, RECORD_KIND_execution, leased(1, 1));
  assert_fine(want(&a, RECORD_KIND_execution, leased(1, 1)));
  assert_fine(want(&a, RECORD_KIND_budget, budget(1, 1)));
  b.records[0] = leased(1, 1);
  b.records[1] = budget(1, 1);
  b.records[2] = budget(1, 2);
  pthread_create(&b.thread, NULL, wants_both_at_once, &b);
  usleep(100000);
  assert_fine(put(&a, RECORD_UPDATE, RECORD_KIND_execution, leased(1, 2)));
  pthread_join(b.thread, NULL);
  assert_int_equal(a.outcome, STORE_APPLIED);
  assert_int_equal(b.outcome, STORE_APPLIED);
  writer_close(&a);
  writer_close(&b);
  place_close(&p);
  place_close(&q);
}

static void *wants_the_budget(void *user) {
  struct writer *w = user;
  if (!want(w, RECORD_KIND_budget, w->records[0]))
    (void)put(w, RECORD_UPDATE, RECORD_KIND_budget, w->records[1]);
  return NULL;
}

/* A claim's scan may lock rows that it doesn't return, so it must not wait while it holds them. */
static void who_found_nothing_to_claim_waits_anew(void **state) {
  (void)state;
  struct place p;
  struct writer a, b;
  struct record_scan scan = {.index = INDEX_execution_eligible, .from = leased(1, 1), .limit = 1};
  char mark[64];
  int64_t now;
  place_open(&p, url_on("nothing"), NULL);
  writer_open(&a, p.store);
  writer_open(&b, p.store);
  make(&b, RECORD_KIND_budget, budget(1, 1));
  assert_fine(store_fetch(a.session, &a.arena, NULL, 0, &scan, 1, &now, &error));
  assert_int_equal(scan.count, 0);
  assert_fine(want(&b, RECORD_KIND_budget, budget(1, 1)));
  sql("SELECT clock_timestamp()");
  snprintf(mark, sizeof mark, "%.60s", answer);
  a.records[0] = budget(1, 1);
  a.records[1] = budget(1, 3);
  const struct budget *second = budget(1, 2);
  pthread_create(&a.thread, NULL, wants_the_budget, &a);
  for (int i = 0; i < 200 && strcmp(answer, "1") != 0; i++) {
    usleep(50000);
    sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type='Lock' AND xact_start>'%s'",
        mark);
  }
  assert_string_equal(answer, "1");
  assert_fine(put(&b, RECORD_UPDATE, RECORD_KIND_budget, second));
  pthread_join(a.thread, NULL);
  assert_int_equal(a.outcome, STORE_APPLIED);
  writer_close(&a);
  writer_close(&b);
  place_close(&p);
}

/* ---- many workers ---- */

enum { WORKERS = 24, ROUNDS = 12 };

static struct ff_engine *engine;
static bool limits; /* runs name limits instead of a budget and a quota */
static const char *const budgets[] = {"11111111-1111-4111-8111-000000000001",
                                      "11111111-1111-4111-8111-000000000002"};
static const char *const quotas[] = {"22222222-2222-4222-8222-000000000001",
                                     "22222222-2222-4222-8222-000000000002"};

static bool work(uint32_t dice, struct ff_error *e) {
  struct ff_str lane = TEXT_LIT("lane"), worker = TEXT_LIT("w");
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_report_usage_args usage = FF_ARGS(report_usage);
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_claim_task_result task;
  struct ff_budget_amount amount = {.dimension = TEXT_LIT("tokens"), .amount = 1};
  char policy[200];
  snprintf(policy, sizeof policy, "{\"budget_ids\":[\"%s\"],\"quota_policy_id\":\"%s\"}",
           budgets[dice % 2], quotas[dice / 2 % 2]);
  if (limits)
    snprintf(policy, sizeof policy, "{\"limits\":[\"all\",\"tenant:%u\"]}", (unsigned)dice % 4);
  submit.lane_id = lane;
  submit.policy = ff_text(policy);
  if (ff_submit(engine, &submit, NULL, e)) return false;
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.worker_id = claim.worker_instance_id = worker;
  claim.lease_ttl_ms = 60000;
  if (ff_claim_task(engine, &claim, &task, e)) return false;
  bool ok = true;
  if (task.outcome == FF_outcome_claimed) {
    usage.handle = complete.handle = task.task.handle;
    usage.budget_id = ff_text(budgets[dice / 4 % 2]);
    usage.custom.items = &amount;
    usage.custom.count = 1;
    ok = (limits || !ff_report_usage(engine, &usage, NULL, e)) &&
         !ff_complete(engine, &complete, NULL, e);
  }
  ff_clear(&task);
  return ok;
}

static void *worker(void *user) {
  struct ff_error *e = user;
  for (uint32_t i = 0; i < ROUNDS; i++) {
    if (!work((uint32_t)random_u64(), e)) return e;
  }
  return NULL;
}

static void create_shared(uint32_t i) {
  struct ff_budget_limit limit = {.dimension = TEXT_LIT("tokens"), .hard_limit = 1000000};
  struct ff_create_budget_args b = FF_ARGS(create_budget);
  struct ff_create_quota_policy_args q = FF_ARGS(create_quota_policy);
  b.budget_id = ff_text(budgets[i]);
  b.limits.items = &limit;
  b.limits.count = 1;
  q.quota_policy_id = ff_text(quotas[i]);
  q.max_concurrent = 1000;
  assert_fine(ff_create_budget(engine, &b, NULL, &error));
  assert_fine(ff_create_quota_policy(engine, &q, NULL, &error));
}

static void all_work(void) {
  struct ff_error errors[WORKERS];
  pthread_t threads[WORKERS];
  void *failed;
  for (size_t i = 0; i < WORKERS; i++) pthread_create(&threads[i], NULL, worker, &errors[i]);
  for (size_t i = 0; i < WORKERS; i++) {
    pthread_join(threads[i], &failed);
    if (failed) fail_msg("%s: %s", ff_code_name(errors[i].code), errors[i].detail);
  }
}

static void workers_share_budgets_and_quotas(void **state) {
  (void)state;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  assert_fine(ff_open(url_on("shared"), &options, &engine, &error));
  for (uint32_t i = 0; i < 2; i++) create_shared(i);
  all_work();
  ff_close(engine);
}

/* If workers raced for the limit's queues, some worker would lose too often. */
static void workers_share_limits(void **state) {
  (void)state;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_set_limit_args limit = FF_ARGS(set_limit);
  assert_fine(ff_open(url_on("limited"), &options, &engine, &error));
  limit.limit = TEXT_LIT("all");
  limit.running = WORKERS;
  assert_fine(ff_set_limit(engine, &limit, NULL, &error));
  limit.limit = TEXT_LIT("tenant:*");
  assert_fine(ff_set_limit(engine, &limit, NULL, &error));
  limits = true;
  all_work();
  ff_close(engine);
}

int main(void) {
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(budgets_wanted_crosswise),
      cmocka_unit_test(an_execution_known_to_one_of_two),
      cmocka_unit_test(who_found_nothing_to_claim_waits_anew),
      cmocka_unit_test(workers_share_budgets_and_quotas),
      cmocka_unit_test(workers_share_limits),
  };
  return cmocka_run_group_tests(tests, server_begin, server_end);
}
