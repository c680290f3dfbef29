/*
 * The round trips and bytes that an engine saves on Valkey. Its cache expires if the machine stalls, so tests repeat
 * until they have seen the saving.
 */
#include "test/store/faults.h"

#include "record/admission.h"

enum { TRIES = 200 };

struct engine_under_test {
  struct place other; /* another process */
  struct cut_proxy *proxy;
  struct store *store;
  struct store_session *session;
};

static void url_on(uint16_t port, char out[256]) {
  snprintf(out, 256, "valkey://default:%s@127.0.0.1:%u?prefix=saves", server.password, port);
}

static int open_engine(void **state) {
  static struct engine_under_test t;
  char url[256];
  uint16_t port;
  assert_true(server_ask(&server, 0, "FLUSHALL\r\n", "+OK"));
  url_on(server.port[0], url);
  place_open(&t.other, url, NULL);
  t.proxy = cut_proxy_start(server.port[0], &port);
  url_on(port, url);
  assert_fine(store_open(ff_text(url), NULL, &t.store, &error));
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

/* Returns whether the fetch needed a round trip. */
static bool fetch(struct engine_under_test *t, struct record_get *get, struct record_scan *scan) {
  int64_t now;
  cut_proxy_arm(t->proxy, CUT_BEFORE_SEND, 0);
  assert_fine(store_fetch(t->session, &arena, get, get != NULL, scan, scan != NULL, &now, &error));
  return cut_proxy_requests(t->proxy) > 0;
}

/* Writes nothing if `run` is NULL. */
static bool commit(struct engine_under_test *t, const struct execution *run) {
  uint64_t base = run ? run->head.version - 1 : 0;
  struct record_write write = {base ? RECORD_UPDATE : RECORD_INSERT, RECORD_KIND_execution, run,
                               base, false};
  struct store_group group = {
      .changes = {.writes = &write, .write_count = run != NULL, .valid_until = INT64_MAX}};
  assert_fine(store_apply(t->session, &group, 1, &error));
  return group.outcome == STORE_APPLIED;
}

static struct record_get get_new(uint32_t n) {
  return (struct record_get){
      .kind = RECORD_KIND_execution, .key = numbered(n), .likely_absent = true};
}

/* Leaves a batch open that has assumed a new run to be absent, and returns the run's number. */
static uint32_t begin_assuming(struct engine_under_test *t, struct record_scan *scan) {
  for (uint32_t n = 100;; n++) {
    assert_true(n < 100 + TRIES);
    struct record_get get = get_new(n);
    if (!fetch(t, &get, scan)) return n;
    (void)commit(t, numbered(n));
  }
}

static void a_submission_beside_a_waiting_claim_loads_nothing(void **state) {
  struct engine_under_test *t = *state;
  struct execution claim = {.claim_request_id = TEXT_LIT("request")};
  struct record_scan scan = {.index = INDEX_execution_claim_request, .from = &claim, .limit = 2};
  struct execution *run = leased(begin_assuming(t, &scan), 1);
  run->claim_request_id = claim.claim_request_id;
  bool applied = commit(t, run);
  struct record_get get = get_new(1);
  (void)fetch(t, &get, &scan);
  assert_int_equal(scan.count, applied);
  (void)commit(t, NULL);
}

static void check_wrong_assumption(struct engine_under_test *t, bool writes) {
  insert_one(&t->other, 1);
  struct execution *run = numbered(begin_assuming(t, NULL));
  struct record_get get = get_new(1);
  (void)fetch(t, &get, NULL);
  bool applied = commit(t, writes ? run : NULL);
  assert_true(get.record || !applied);
  assert_int_equal(is_there(&t->other, run), writes && applied);
  assert_true(server_ask(&server, 0, "EXISTS {saves}/clash\r\n", ":0"));
  (void)fetch(t, &get, NULL);
  assert_non_null(get.record);
  (void)commit(t, NULL);
}

static void a_wrong_assumption_fails_a_write(void **state) { check_wrong_assumption(*state, true); }
static void a_wrong_assumption_fails_a_read(void **state) { check_wrong_assumption(*state, false); }

static void claims_read_ahead(void **state) {
  struct engine_under_test *t = *state;
  for (uint32_t n = 0; n < TRIES; n++) insert_one(&t->other, n);
  for (uint32_t cached = 0; cached < 8;) {
    struct record_scan scan = {.index = INDEX_execution_eligible, .from = numbered(0), .limit = 1};
    cached += !fetch(t, NULL, &scan);
    assert_int_equal(scan.count, 1);
    (void)commit(t, leased(number_of(scan.records[0]), 2));
  }
}

/* A claim by task always loads, so rows that it read ahead would be wasted. */
static void claims_by_task_do_not_read_ahead(void **state) {
  struct engine_under_test *t = *state;
  struct execution task = {.execution_kind = TEXT_LIT("t"), .required_capabilities = TEXT_LIT("")};
  for (uint32_t n = 0; n < 40; n++) insert_one(&t->other, n);
  struct record_scan scans[] = {
      {.index = INDEX_execution_eligible, .from = numbered(0), .limit = 1},
      {.index = INDEX_execution_ready, .from = &task, .limit = 1}};
  for (int i = 0; i < 6; i++) {
    int64_t now;
    assert_fine(store_fetch(t->session, &arena, NULL, 0, scans, 2, &now, &error));
    (void)commit(t, leased(number_of(scans[0].records[0]), 2));
  }
  assert_true(fetch(t, NULL, &scans[0]));
  (void)commit(t, NULL);
}

static void a_cached_node_follows_the_commits(void **state) {
  struct engine_under_test *t = *state;
  struct execution node = {.queue_id = {{1}}};
  for (uint32_t n = 0, stored = 0, cached = 0; cached < 8; n++) {
    assert_true(n < 100 * TRIES);
    struct record_scan scan = {.index = INDEX_execution_queued, .from = &node, .limit = 5};
    cached += !fetch(t, NULL, &scan);
    assert_int_equal(scan.count, stored < scan.limit ? stored : scan.limit);
    struct execution *run = numbered(n);
    run->queue_id = node.queue_id;
    run->eligibility_state = FF_eligibility_state_eligible_in_turn;
    stored += commit(t, run);
  }
}

/* The engine can stop merging between the start of a batch and its first load. */
static void a_prefetch_works_without_contention(void **state) {
  struct engine_under_test *t = *state;
  struct record_root root = {.id = {{1}}, .runs = 1};
  struct record_subtrees subtrees = {.roots = &root, .root_count = 1};
  struct queue no_node = {0};
  struct record_scan scan = {
      .index = INDEX_queue_inside, .from = &no_node, .limit = 1, .subtrees = &subtrees};
  assert_true(fetch(t, NULL, &scan));
  assert_int_equal(subtrees.scan_count, 1);
  (void)commit(t, NULL);
}

static void a_patched_run_reads_back_whole(void **state) {
  static const char was_patched[] =
      "EVAL \"return string.find(redis.call('INFO','commandstats'),"
      "'setrange') and 1 or 0\" 0\r\n";
  static char text[600];
  struct engine_under_test *t = *state;
  memset(text, 'x', sizeof text);
  for (size_t i = 1; i < sizeof text - 1; i += 37) text[i] = '[', text[i + 1] = '"';
  for (uint64_t version = 1; version < 100;) {
    uint64_t dice = hash_mix64(version);
    struct execution *run = leased(1, version);
    run->payload = (struct ff_bytes){text, sizeof text};
    run->packed_steps =
        text_of(text + sizeof text - dice % 300, dice % 300); /* grows at its start */
    run->worker_id = TEXT_LIT("a-long-name-of-a-worker");
    run->worker_instance_id = dice >> 16 & 3 ? run->worker_id : TEXT_LIT("other");
    if (!(dice >> 20 & 7)) run->progress_message = TEXT_LIT("half");
    const void *stored;
    assert_fine(load(t->session, run, &stored));
    if (!commit(t, run)) continue;
    assert_fine(load(t->other.reader, run, &stored));
    assert_true(stored && record_equal(RECORD_KIND_execution, stored, run));
    assert_int_equal(((const struct record_head *)stored)->version, version++);
  }
  assert_true(server_ask(&server, 0, was_patched, ":1"));
}

#define SAVING_TEST(name) cmocka_unit_test_setup_teardown(name, open_engine, close_engine)

int main(void) {
  static const struct CMUnitTest tests[] = {
      SAVING_TEST(a_submission_beside_a_waiting_claim_loads_nothing),
      SAVING_TEST(a_wrong_assumption_fails_a_write),
      SAVING_TEST(a_wrong_assumption_fails_a_read),
      SAVING_TEST(claims_read_ahead),
      SAVING_TEST(claims_by_task_do_not_read_ahead),
      SAVING_TEST(a_cached_node_follows_the_commits),
      SAVING_TEST(a_prefetch_works_without_contention),
      SAVING_TEST(a_patched_run_reads_back_whole),
  };
  arena_init(&arena);
  int code = test_server(SERVER_VALKEY, tests, ARRAY_LEN(tests));
  arena_fini(&arena);
  return code;
}
