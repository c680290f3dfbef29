/*
 * query_executions finds its rows by several ways (op/query/walk.c). Whichever it takes, the pages
 * are those of a walk over all executions that leaves out what the filters leave out, on
 * every store.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "flowfabric/flowfabric.h"
#include "test/lib/stores.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COUNT = 200, LANES = 3, FLOWS = 2, QUERIES = 100 };

static const char *const lanes[LANES] = {"a", "b", "c"};
static const char *const flows[FLOWS] = {"7c9e6679-7425-40de-944b-e07fc1f90ae7",
                                         "0f100000-0000-7000-8000-000000000070"};
static const char *const kinds[] = {"mail", "resize", ""};
static struct ff_engine *engine;
static struct ff_error error;
static _Atomic int64_t now;
static uint64_t dice;

static int64_t read_clock(void *user) {
  (void)user;
  return now;
}

static unsigned roll(unsigned sides) {
  dice = dice * 6364136223846793005u + 1442695040888963407u;
  return (unsigned)(dice >> 33) % sides;
}

#define CALL(op, args, result)                                                               \
  do {                                                                                       \
    enum ff_rc rc_;                                                                          \
    do rc_ = ff_##op(engine, (args), (result), &error);                                      \
    while (rc_ == FF_CONTENTION);                                                            \
    if (rc_ != FF_OK) fail_msg("%s: %s: %s", #op, ff_code_name(error.code), error.detail); \
  } while (0)

/* ---- what there is to find ---- */

static void submit(struct ff_id *id) {
  struct ff_submit_result made;
  unsigned flow = roll(4);
  struct ff_submit_args args = FF_ARGS(submit);
  args.lane_id = ff_text(lanes[roll(LANES)]);
  struct ff_pair tag = {ff_text("app.t"), ff_text(lanes[roll(LANES)])};
  args.execution_kind = ff_text(kinds[roll(3)]);
  if (!args.execution_kind.len) args.execution_kind = (struct ff_str){0};
  if (roll(3) == 0) args.namespace_ = ff_text("n");
  if (roll(4) == 0) args.tags = (struct ff_pairs){&tag, 1};
  if (roll(8) == 0) args.delay_until = now + 1000000;
  if (flow < FLOWS) args.flow_id = ff_text(flows[flow]);
  CALL(submit, &args, &made);
  *id = made.execution_id;
  ff_clear(&made);
  if (flow >= FLOWS) return;
  struct ff_add_execution_to_flow_args add = FF_ARGS(add_execution_to_flow);
  add.flow_id = ff_text(flows[flow]);
  add.execution_id = ff_text(id->text);
  CALL(add_execution_to_flow, &add, NULL);
}

/* The next one of some lane ends well, or does not, or stays active. */
static void work(void) {
  struct ff_claim_args args = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_fail_args fail = FF_ARGS(fail);
  unsigned how = roll(5);
  args.lane_id = ff_text(lanes[roll(LANES)]);
  args.worker_id = args.worker_instance_id = ff_text("w");
  args.lease_ttl_ms = 1000000;
  CALL(claim, &args, &claimed);
  complete.handle = fail.handle = claimed.handle;
  fail.failure_class = FF_failure_class_permanent;
  if (claimed.outcome == FF_outcome_claimed && how < 2) CALL(fail, &fail, NULL);
  if (claimed.outcome == FF_outcome_claimed && how > 2) CALL(complete, &complete, NULL);
  ff_clear(&claimed);
}

/* The tag that is looked for comes, changes, or moves to another position. */
static void set_tag(const struct ff_id *id) {
  struct ff_set_execution_tag_args args = FF_ARGS(set_execution_tag);
  args.execution_id = ff_text(id->text);
  args.key = ff_text(roll(3) ? "app.t" : "app.a");
  args.value = ff_text(lanes[roll(LANES)]);
  CALL(set_execution_tag, &args, NULL);
}

static void make_all(void) {
  static struct ff_id ids[COUNT];
  for (size_t i = 0; i < FLOWS; i++) {
    struct ff_create_flow_args args = FF_ARGS(create_flow);
    args.flow_id = ff_text(flows[i]);
    args.flow_kind = args.namespace_ = ff_text("n");
    CALL(create_flow, &args, NULL);
  }
  for (unsigned i = 0; i < COUNT; i++) {
    submit(&ids[i]);
    now += roll(2);
    if (roll(2)) work();
    if (roll(2)) set_tag(&ids[roll(i + 1)]);
    struct ff_cancel_execution_args cancel = FF_ARGS(cancel_execution);
    cancel.execution_id = ff_text(ids[i].text);
    if (roll(6) == 0 && ff_cancel_execution(engine, &cancel, NULL, &error) != FF_OK)
      assert_int_equal(error.code, FF_CODE_execution_not_active); /* ended already */
  }
}

/* ---- random filters ---- */

static struct ff_query_executions_args random_query(int64_t from, char states[80]) {
  struct ff_query_executions_args q = FF_ARGS(query_executions);
  states[0] = '\0';
  for (unsigned n = roll(4); n; n--) {
    static const char *const words[] = {"failed", "cancelled", "skipped", "expired",
                                        "active", "delayed",   "waiting", "completed"};
    size_t len = strlen(states);
    snprintf(states + len, 80 - len, "%s%s", len ? "," : "", words[roll(8)]);
  }
  if (states[0]) q.public_state = ff_text(states);
  if (roll(3) == 0) q.lane_id = ff_text(lanes[roll(LANES)]);
  if (roll(3) == 0) q.flow_id = ff_text(flows[roll(FLOWS)]);
  if (roll(4) == 0) q.namespace_ = ff_text("n");
  if (roll(4) == 0) q.execution_kind = ff_text(kinds[roll(2)]);
  if (roll(3) == 0) q.tag_key = ff_text("app.t");
  if (q.tag_key.len && roll(2)) q.tag_value = ff_text(lanes[roll(LANES)]);
  if (roll(4) == 0) q.created_from = from + roll(COUNT / 2);
  if (roll(4) == 0) q.created_to = from + roll(COUNT / 2);
  q.limit = 1 + roll(40);
  q.newest_first = roll(2);
  return q;
}

static bool same_text(struct ff_str wanted, struct ff_str got) {
  return !wanted.ptr || (wanted.len == got.len && memcmp(wanted.ptr, got.ptr, got.len) == 0);
}

static bool has_tag(const struct ff_query_executions_args *q, const struct ff_execution *x) {
  for (size_t i = 0; q->tag_key.ptr && i < x->tags.count; i++)
    if (same_text(q->tag_key, x->tags.items[i].key))
      return same_text(q->tag_value, x->tags.items[i].value);
  return !q->tag_key.ptr;
}

static bool is_wanted(const struct ff_query_executions_args *q, const char *states,
                      const struct ff_execution *x) {
  return (!states[0] || strstr(states, ff_word(FF_WORD_public_state, x->public_state))) &&
         same_text(q->lane_id, x->lane_id) && same_text(q->flow_id, ff_text(x->flow_id.text)) &&
         same_text(q->namespace_, x->namespace_) &&
         same_text(q->execution_kind, x->execution_kind) && has_tag(q, x) &&
         x->created_at >= q->created_from && (!q->created_to || x->created_at < q->created_to);
}

/* Of those in creation order the next one, from `at` on, that comes into the query's pages; NULL: none. */
static const struct ff_execution *next_wanted(const struct ff_query_executions_args *q,
                                              const char *states, const struct ff_executions *all,
                                              size_t *at) {
  while (*at < all->count) {
    size_t i = q->newest_first ? all->count - 1 - *at : *at;
    ++*at;
    if (is_wanted(q, states, &all->items[i])) return &all->items[i];
  }
  return NULL;
}

/* All pages of the query, against those of `all` that it wants. */
static void check_pages(struct ff_query_executions_args q, const char *states,
                        const struct ff_executions *all) {
  char cursor[128] = "";
  size_t at = 0;
  do {
    struct ff_query_executions_result page;
    q.cursor = ff_text(cursor);
    CALL(query_executions, &q, &page);
    for (size_t i = 0; i < page.executions.count; i++) {
      const struct ff_execution *x = next_wanted(&q, states, all, &at);
      assert_non_null(x);
      assert_string_equal(page.executions.items[i].execution_id.text, x->execution_id.text);
    }
    if (page.next_cursor.len) assert_true(page.executions.count <= q.limit);
    snprintf(cursor, sizeof cursor, "%.*s", (int)page.next_cursor.len,
             page.next_cursor.len ? page.next_cursor.ptr : "");
    ff_clear(&page);
  } while (cursor[0]);
  assert_null(next_wanted(&q, states, all, &at));
}

static void open_store(size_t store) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  char url[600];
  now = 1700000000000;
  dice = 11;
  options.dev_mode = options.no_scanners = true;
  options.clock_ms = read_clock;
  options.seed = 5;
  test_store_place(store, "query", "?synchronous=off", url, sizeof url);
  if (ff_open(url, &options, &engine, &error) != FF_OK) fail_msg("%s: %s", url, error.detail);
}

static void check_store(size_t store) {
  struct ff_query_executions_args every = FF_ARGS(query_executions);
  struct ff_query_executions_result all;
  char states[80];
  open_store(store);
  int64_t from = now;
  make_all();
  every.limit = 1000;
  CALL(query_executions, &every, &all);
  assert_int_equal(all.executions.count, COUNT);
  for (int i = 0; i < QUERIES; i++) {
    struct ff_query_executions_args q = random_query(from, states);
    check_pages(q, states, &all.executions);
  }
  ff_clear(&all);
  ff_close(engine);
  test_store_remove(store, "query");
}

static void every_way_gives_the_same_pages(void **state) {
  int missing = 0;
  (void)state;
  for (size_t i = 0; i < TEST_STORES; i++)
    if (test_store_available(i, &missing)) check_store(i);
}

static void assert_flow(const char *flow, enum ff_flow_public_state wanted) {
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result found;
  args.flow_id = ff_text(flow);
  CALL(describe_flow, &args, &found);
  assert_int_equal(found.flow.public_flow_state, wanted);
  ff_clear(&found);
}

/* The one that runs is behind more others than a look may go through. */
static void check_last_member(struct ff_query_executions_args q) {
  struct ff_claim_args args = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_query_executions_result page;
  struct ff_delay_args delay = FF_ARGS(delay);
  args.lane_id = ff_text("last");
  args.worker_id = args.worker_instance_id = ff_text("w");
  args.lease_ttl_ms = 1000000;
  assert_flow(flows[0], FF_flow_public_state_open);
  CALL(claim, &args, &claimed);
  assert_flow(flows[0], FF_flow_public_state_running);
  q.public_state = ff_text("active");
  q.cursor = (struct ff_str){0};
  CALL(query_executions, &q, &page);
  assert_int_equal(page.executions.count, 1);
  assert_int_equal(page.next_cursor.len, 0);
  ff_clear(&page);
  delay.handle = claimed.handle;
  delay.delay_until = now + 1000;
  CALL(delay, &delay, NULL);
  ff_clear(&claimed);
  assert_flow(flows[0], FF_flow_public_state_blocked);
}

/* As many members as are sorted for a page: a filter that none passes needs no look at others. */
static void check_members_alone(struct ff_query_executions_args q) {
  struct ff_query_executions_result page;
  CALL(submit, FF_WITH(submit, .lane_id = ff_text("other")), NULL);
  q.ended_from = 1;
  CALL(query_executions, &q, &page);
  assert_int_equal(page.next_cursor.len, 0);
  ff_clear(&page);
}

/* More members than are sorted for a page: they are found by the walk over all. */
static void a_large_flow_is_whole(void **state) {
  enum { MEMBERS = 10001 };
  struct ff_create_flow_args flow = FF_ARGS(create_flow);
  struct ff_query_executions_args q = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  char cursor[128] = "";
  size_t found = 0;
  (void)state;
  open_store(0);
  flow.flow_id = q.flow_id = ff_text(flows[0]);
  flow.flow_kind = flow.namespace_ = ff_text("n");
  CALL(create_flow, &flow, NULL);
  for (int i = 0; i < MEMBERS; i++) {
    struct ff_submit_args args = FF_ARGS(submit);
    struct ff_submit_result made;
    struct ff_add_execution_to_flow_args add = FF_ARGS(add_execution_to_flow);
    if (i + 1 == MEMBERS) check_members_alone(q);
    args.lane_id = ff_text(i + 1 < MEMBERS ? "a" : "last");
    args.flow_id = add.flow_id = flow.flow_id;
    CALL(submit, &args, &made);
    add.execution_id = ff_text(made.execution_id.text);
    CALL(add_execution_to_flow, &add, NULL);
    ff_clear(&made);
  }
  q.limit = 1000;
  do {
    q.cursor = ff_text(cursor);
    CALL(query_executions, &q, &page);
    found += page.executions.count;
    snprintf(cursor, sizeof cursor, "%.*s", (int)page.next_cursor.len,
             page.next_cursor.len ? page.next_cursor.ptr : "");
    ff_clear(&page);
  } while (cursor[0]);
  assert_int_equal(found, MEMBERS);
  struct ff_read_flow_graph_result graph;
  CALL(read_flow_graph, FF_WITH(read_flow_graph, .flow_id = flow.flow_id), &graph);
  assert_true(graph.more && graph.members.count == MEMBERS - 1);
  ff_clear(&graph);
  check_last_member(q);
  ff_close(engine);
}

/* ---- little among many ---- */

enum { WAITING = 25000, BLOCKED = 4, KINDS = 32 /* each part of the index has some */ };

static void submit_many(struct ff_id *first, int count) {
  static struct ff_create_execution_args items[1000];
  struct ff_create_executions_args args = FF_ARGS(create_executions);
  struct ff_create_executions_result made;
  struct ff_pair tag = {ff_text("of"), ff_text("many")};
  char names[KINDS][16];
  for (int i = 0; i < KINDS; i++) snprintf(names[i], sizeof names[i], "k%d", i);
  for (int i = 0; i < count; i++) {
    items[i] = (struct ff_create_execution_args)FF_ARGS(create_execution);
    items[i].lane_id = ff_text("a");
    items[i].execution_kind = ff_text(names[i % KINDS]);
    items[i].tags = (struct ff_pairs){&tag, 1};
  }
  args.items = (struct ff_create_list){items, (size_t)count};
  CALL(create_executions, &args, &made);
  for (int i = 0; first && i < count; i++) first[i] = made.slots.items[i].execution_id;
  ff_clear(&made);
  now++;
}

static void suspend_one(void) {
  struct ff_claim_args args = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_suspend_args suspend = FF_ARGS(suspend);
  struct ff_waitpoint_binding binding = {.waitpoint_key = ff_text("k"),
                                         .waitpoint_id = ff_text(flows[0])};
  args.lane_id = ff_text("a");
  args.worker_id = args.worker_instance_id = ff_text("w");
  args.lease_ttl_ms = 1000000;
  CALL(claim, &args, &claimed);
  suspend.handle = claimed.handle;
  suspend.suspension_id = binding.waitpoint_id;
  suspend.waitpoints = (struct ff_waitpoint_bindings){&binding, 1};
  suspend.resume_condition =
      ff_text("{\"Single\":{\"waitpoint_key\":\"k\",\"matcher\":\"Wildcard\"}}");
  suspend.reason_code = ff_text("waiting_for_signal");
  CALL(suspend, &suspend, NULL);
  ff_clear(&claimed);
}

/* What is suspended or waits for a quota lies behind everything else, and is found in one call, page by page. */
static void little_is_found_among_many(void **state) {
  struct ff_id rare[1 + BLOCKED];
  struct ff_query_executions_args q = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  char cursor[128] = "";
  size_t found = 0, calls = 0;
  (void)state;
  open_store(0);
  for (int i = 0; i < 1 + BLOCKED; i++) submit_many(&rare[i], 1);
  suspend_one(); /* the first */
  for (int i = 1; i < 1 + BLOCKED; i++) {
    struct ff_block_execution_for_admission_args block = FF_ARGS(block_execution_for_admission);
    block.execution_id = ff_text(rare[i].text);
    block.lane_id = ff_text("a");
    block.reason = ff_text("waiting_for_quota");
    CALL(block_execution_for_admission, &block, NULL);
  }
  for (int i = 0; i < WAITING; i += 1000) submit_many(NULL, 1000);
  q.public_state = ff_text("suspended,rate_limited");
  q.newest_first = true;
  q.limit = 3;
  do {
    q.cursor = ff_text(cursor);
    CALL(query_executions, &q, &page);
    for (size_t i = 0; i < page.executions.count; i++, found++)
      assert_string_equal(page.executions.items[i].execution_id.text, rare[BLOCKED - found].text);
    snprintf(cursor, sizeof cursor, "%.*s", (int)page.next_cursor.len,
             page.next_cursor.len ? page.next_cursor.ptr : "");
    ff_clear(&page);
    calls++;
  } while (cursor[0]);
  assert_int_equal(found, 1 + BLOCKED);
  assert_int_equal(calls, 2);
  ff_close(engine);
}

/* One of each, behind all that waits. */
static void make_rare(void) {
  struct ff_pair tag = {ff_text("t"), ff_text("rare")};
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lane_id = ff_text("rare");
  claim.lease_ttl_ms = 1000000;
  for (int i = 0; i < 5; i++) {
    struct ff_submit_args args = FF_ARGS(submit);
    args.lane_id = ff_text("rare");
    if (i == 2) args.delay_until = now + 1000000;
    if (i == 3) args.execution_kind = args.namespace_ = ff_text("rare");
    if (i == 4) args.tags = (struct ff_pairs){&tag, 1};
    CALL(submit, &args, NULL);
    now++;
    if (i > 1) continue;
    CALL(claim, &claim, &claimed);
    complete.handle = claimed.handle;
    if (i == 0) CALL(complete, &complete, NULL);
    ff_clear(&claimed);
  }
}

/* What is rare in any way that a filter names is there with the first call, and nothing else is said to follow. */
static void whatever_is_rare_is_found_at_once(void **state) {
  static const struct ff_query_executions_args queries[] = {
      {.public_state = {"completed", 9}}, {.public_state = {"active", 6}},
      {.public_state = {"delayed", 7}},   {.public_state = {"completed,active", 16}},
      {.execution_kind = {"rare", 4}},    {.namespace_ = {"rare", 4}},
      {.tag_key = {"t", 1}},              {.lane_id = {"rare", 4}, .public_state = {"active", 6}},
      {.public_state = {"suspended", 9}}, {.execution_kind = {"none", 4}},
      {.tag_key = {"t", 1}, .tag_value = {"rare", 4}},
      {.tag_key = {"of", 2}, .tag_value = {"none", 4}},
      {.tag_key = {"of", 2}, .lane_id = {"rare", 4}}};
  static const size_t found[] = {1, 1, 1, 2, 1, 1, 1, 1, 0, 0, 1, 0, 0};
  (void)state;
  open_store(0);
  make_rare();
  for (int i = 0; i < WAITING; i += 1000) submit_many(NULL, 1000);
  for (size_t i = 0; i < 2 * sizeof found / sizeof *found; i++) {
    struct ff_query_executions_args q = queries[i / 2];
    struct ff_query_executions_result page;
    q.size = FF_SIZES(query_executions);
    q.newest_first = i % 2;
    CALL(query_executions, &q, &page);
    assert_int_equal(page.executions.count, found[i / 2]);
    assert_int_equal(page.next_cursor.len, 0);
    ff_clear(&page);
  }
  ff_close(engine);
}

/* ---- a backlog among other runs ---- */

enum { READY = 600, HIDING = 300 };

/* Half of the runs have a share, so they wait in the other index of ready runs. */
static void submit_mixed(int count, bool is_ready, unsigned priorities) {
  for (int i = 0; i < count; i++) {
    struct ff_submit_args args = FF_ARGS(submit);
    args.lane_id = ff_text(lanes[roll(LANES)]);
    args.priority = (int32_t)roll(priorities);
    if (roll(2)) args.share = ff_text("s");
    if (!is_ready) args.delay_until = now + 1000000;
    CALL(submit, &args, NULL);
    now += roll(2);
  }
}

static void check_backlog(size_t store, unsigned priorities) {
  struct ff_query_executions_args every = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  static struct ff_execution all[READY + 2 * HIDING];
  static struct ff_query_executions_result pages[2];
  size_t count = 0;
  open_store(store);
  submit_mixed(HIDING, false, 1);
  submit_mixed(READY, true, priorities);
  submit_mixed(HIDING, false, 1);
  every.limit = 1000;
  for (size_t i = 0; i < 2; every.cursor = pages[i++].next_cursor) {
    CALL(query_executions, &every, &pages[i]);
    memcpy(all + count, pages[i].executions.items, pages[i].executions.count * sizeof *all);
    count += pages[i].executions.count;
  }
  assert_int_equal(count, READY + 2 * HIDING);
  for (int i = 0; i < 4; i++) {
    struct ff_query_executions_args q = FF_ARGS(query_executions);
    q.public_state = ff_text("waiting");
    q.newest_first = i % 2;
    if (i >= 2) q.lane_id = ff_text(lanes[0]);
    q.limit = 170;
    check_pages(q, "waiting", &(struct ff_executions){all, count});
    CALL(query_executions, &q, &page);
    assert_int_equal(page.executions.count, q.limit);
    ff_clear(&page);
  }
  ff_clear(&pages[0]);
  ff_clear(&pages[1]);
  ff_close(engine);
  test_store_remove(store, "query");
}

/* With 2 priorities the groups of ready runs are merged. With 40 there are too many, so the runs are sorted. */
static void a_backlog_is_listed_in_creation_order(void **state) {
  int missing = 0;
  (void)state;
  for (size_t i = 0; i < TEST_STORES; i++)
    if (test_store_available(i, &missing)) check_backlog(i, 2);
  check_backlog(0, 40);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(every_way_gives_the_same_pages),
                                     cmocka_unit_test(a_large_flow_is_whole),
                                     cmocka_unit_test(a_backlog_is_listed_in_creation_order),
                                     cmocka_unit_test(little_is_found_among_many),
                                     cmocka_unit_test(whatever_is_rare_is_found_at_once)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
