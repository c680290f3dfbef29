/*
 * The admission tree on PostgreSQL: an owner's cache (tree_owner.c).
 */
#include "test/store/faults.h"
#include "test/store/postgres_tools.h"

#include <libpq-fe.h>

enum { NODES = 20 };

struct engine_under_test {
  struct place other; /* another process */
  struct cut_proxy *proxy;
  struct store *store;
  struct store_session *session;
};

static void url_on(uint16_t port, const char *schema, char out[256]) {
  snprintf(out, 256,
           "postgres://ff:%s@127.0.0.1:%u/postgres?sslmode=disable&schema=%s"
           "&statement_timeout_ms=3600000",
           server.password, port, schema);
}

static int open_engine(void **state) {
  static struct engine_under_test t;
  char url[256];
  uint16_t port;
  bool migrated;
  url_on(server.port[0], "tree", url);
  place_open(&t.other, url, NULL);
  sql("DELETE FROM tree.execution; DELETE FROM tree.queue; DELETE FROM tree.named_limit");
  t.proxy = cut_proxy_start(server.port[0], &port);
  url_on(port, "tree", url);
  assert_fine(store_open(ff_text(url), NULL, &t.store, &error));
  assert_fine(store_migrate(t.store, &migrated, &error));
  assert_fine(store_session_open(t.store, STORE_RECALLER, &t.session, &error));
  *state = &t;
  return 0;
}

static int close_engine(void **state) {
  struct engine_under_test *t = *state;
  store_session_close(t->session);
  store_close(t->store);
  cut_proxy_stop(t->proxy);
  place_close(&t->other);
  return 0;
}

static struct uuid node_id(uint32_t n) { return (struct uuid){{1, (uint8_t)n}}; }

static struct execution *queued(uint32_t n, uint32_t node) {
  struct execution *run = numbered(n);
  run->eligibility_state = FF_eligibility_state_eligible_in_turn;
  run->queue_id = node_id(node);
  run->place = TEXT_LIT("api");
  return run;
}

static enum store_outcome apply(struct store_session *session, struct record_changes changes) {
  struct store_group group = {.changes = changes};
  group.changes.valid_until = INT64_MAX;
  assert_fine(store_apply(session, &group, 1, &error));
  return group.outcome;
}

static enum store_outcome write_run(struct store_session *session, enum record_write_kind how,
                                    struct execution *run, uint64_t base) {
  enum store_outcome outcome;
  run->head.version = base + 1;
  assert_fine(write_one(session, how, run, base, &outcome));
  return outcome;
}

static struct record_scan scan_runs(struct store_session *session, const struct execution *from,
                                    bool after, uint32_t limit) {
  struct record_scan scan = {
      .index = INDEX_execution_queued, .from = from, .after = after, .limit = limit};
  int64_t now;
  assert_fine(store_fetch(session, &arena, NULL, 0, &scan, 1, &now, &error));
  return scan;
}

static void merge_nodes(struct engine_under_test *t, uint32_t count) {
  struct queue nodes[NODES];
  struct record_merge merges[NODES];
  for (uint32_t i = 0; i < count; i++) {
    nodes[i] = (struct queue){.head.version = 1,
                              .id = node_id(i),
                              .around = node_id(NODES),
                              .lane_id = TEXT_LIT("lane"),
                              .required_capabilities = TEXT_LIT(""),
                              .place = TEXT_LIT("api")};
    merges[i] = (struct record_merge){.kind = RECORD_KIND_queue, .record = &nodes[i]};
  }
  (void)apply(t->session, (struct record_changes){.merges = merges, .merge_count = count});
}

static void become_owner(struct engine_under_test *t) {
  for (int i = 0; t->store->traits.merges; i++) {
    assert_true(i < 5000);
    merge_nodes(t, NODES);
  }
}

static void only_a_busy_engine_that_is_alone_owns_the_tree(void **state) {
  struct engine_under_test *t = *state;
  for (uint32_t i = 0; i < 80; i++) {
    if (i >= 40 && i % 8 == 0)
      assert_int_equal(write_run(t->other.writer, RECORD_INSERT, queued(i, 0), 0), STORE_APPLIED);
    merge_nodes(t, i < 40 ? 2 : NODES);
    assert_true(t->store->traits.merges);
  }
  become_owner(t);
}

static uint32_t roll(uint32_t sides) {
  static uint64_t rolls;
  return (uint32_t)(hash_mix64(++rolls) % sides);
}

/* Returns whether the scan needed no round trip. */
static bool compare_random_scan(struct engine_under_test *t, const struct execution *from) {
  bool after = roll(2);
  uint32_t limit = 1 + roll(4);
  cut_proxy_arm(t->proxy, CUT_BEFORE_SEND, 0);
  struct record_scan cached = scan_runs(t->session, from, after, limit);
  struct record_scan stored = scan_runs(t->other.reader, from, after, limit + 1);
  assert_int_equal(cached.count, stored.count < limit ? stored.count : limit);
  if (stored.count != limit) assert_int_equal(cached.complete, stored.count < limit);
  for (uint32_t i = 0; i < cached.count; i++)
    assert_true(record_equal(RECORD_KIND_execution, cached.records[i], stored.records[i]));
  return cut_proxy_requests(t->proxy) == 0;
}

static void the_cache_agrees_with_the_tables(void **state) {
  struct engine_under_test *t = *state;
  uint64_t versions[120] = {0};
  for (uint32_t round = 0, hits = 0; hits < 200; round++) {
    assert_true(round < 3000);
    become_owner(t);
    uint32_t n = roll(ARRAY_LEN(versions));
    struct execution *run = queued(n, roll(3));
    run->priority = (int32_t)roll(3);
    hits += compare_random_scan(t, run);
    if (!roll(5)) run->eligibility_state = FF_eligibility_state_not_applicable;
    enum record_write_kind how = roll(5) ? RECORD_UPDATE : RECORD_DELETE;
    if (!versions[n]) how = RECORD_INSERT;
    if (write_run(t->session, how, run, versions[n]) == STORE_APPLIED)
      versions[n] = how == RECORD_DELETE ? 0 : versions[n] + 1;
  }
}

static void a_change_by_another_engine_fails_the_batch(void **state) {
  struct engine_under_test *t = *state;
  become_owner(t);
  assert_int_equal(scan_runs(t->session, queued(1, 0), false, 5).count, 0);
  assert_int_equal(write_run(t->other.writer, RECORD_INSERT, queued(1, 0), 0), STORE_APPLIED);
  assert_int_equal(apply(t->session, (struct record_changes){0}), STORE_OUTRUN);
  assert_true(t->store->traits.merges);

  become_owner(t);
  struct execution *cancelled = queued(1, 0);
  cancelled->eligibility_state = FF_eligibility_state_not_applicable;
  assert_int_equal(scan_runs(t->session, queued(1, 0), false, 5).count, 1);
  assert_int_equal(write_run(t->other.writer, RECORD_UPDATE, cancelled, 1), STORE_APPLIED);
  assert_int_equal(write_run(t->session, RECORD_INSERT, queued(2, 0), 0), STORE_OUTRUN);
  assert_int_equal(scan_runs(t->session, queued(1, 0), false, 5).count, 0);
}

static void an_owner_does_not_wait_for_a_frozen_reservation(void **state) {
  struct engine_under_test *t = *state;
  assert_int_equal(write_run(t->other.writer, RECORD_INSERT, queued(1, 0), 0), STORE_APPLIED);
  PGconn *frozen = PQconnectdb(server.url);
  PQclear(PQexec(frozen, "BEGIN; SELECT FROM tree.execution FOR NO KEY UPDATE"));
  become_owner(t);
  assert_int_equal(scan_runs(t->session, queued(1, 0), false, 5).count, 1);
  assert_int_equal(write_run(t->session, RECORD_UPDATE, queued(1, 1), 1), STORE_OUTRUN);
  assert_true(t->store->traits.merges);
  PQfinish(frozen);
}

static void a_merge_notices_a_limit_recreated_with_the_same_version(void **state) {
  struct engine_under_test *t = *state;
  sql("INSERT INTO tree.named_limit(name,version,max_running,running) "
      "VALUES('user:*',1,2,0),('user:a',1,NULL,2)");
  struct named_limit base = {
      .head.version = 1, .name = TEXT_LIT("user:a"), .max_running = -1, .max_open = -1};
  struct named_limit ours = base;
  base.running = 1;
  ours.running = 2;
  struct record_merge merge = {RECORD_KIND_named_limit, &base, &ours};
  assert_int_equal(apply(t->session, (struct record_changes){.merges = &merge, .merge_count = 1}),
                   STORE_OUTRUN);
}

#define TREE_TEST(name) cmocka_unit_test_setup_teardown(name, open_engine, close_engine)

int main(void) {
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  const struct CMUnitTest tests[] = {
      TREE_TEST(only_a_busy_engine_that_is_alone_owns_the_tree),
      TREE_TEST(the_cache_agrees_with_the_tables),
      TREE_TEST(a_change_by_another_engine_fails_the_batch),
      TREE_TEST(an_owner_does_not_wait_for_a_frozen_reservation),
      TREE_TEST(a_merge_notices_a_limit_recreated_with_the_same_version),
  };
  return cmocka_run_group_tests(tests, server_begin, server_end);
}
