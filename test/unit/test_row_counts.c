/*
 * Counts rows: background commits are bounded, an erasure that takes several commits keeps its
 * guarantees (ES-1, ES-2, ES-6), and calls don't read unrelated runs.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/executor/read.h"
#include "test/lib/script.h"

#define DAY_MS INT64_C(86400000)
#define WORKER .worker_id = TEXT_LIT("w"), .worker_instance_id = TEXT_LIT("w")

static struct {
  struct engine *engine;
  struct arena arena;
  int64_t now;
  uint32_t rows_read, most_rows, most_payloads;
  uint32_t payloads_loaded, most_payloads_loaded; /* by one fetch */
  int commits_left;                               /* until the store fails; negative = never */
  int fetches_left;                               /* until `rival` retries `retried` */
  struct engine *rival;
  struct ff_str retried;
} world;

static enum ff_code call_on(struct engine *e, enum op_id op, const void *args, void *out) {
  struct ff_error error = {0};
  void *result = out ? out : arena_zalloc(&world.arena, op_infos[op].result_size);
  enum ff_rc rc = engine_call(e, op, args, result, &error);
  if (rc == FF_OK && !out) ff_clear(result);
  return rc == FF_OK ? 0 : error.code;
}

#define TRY_CALL(op, out, ...) call_on(world.engine, OP_##op, FF_WITH(op, __VA_ARGS__), out)
#define CALL(op, out, ...) assert_int_equal(TRY_CALL(op, out, __VA_ARGS__), 0)

static int64_t read_clock(void *user) {
  (void)user;
  return world.now;
}

static const char *count_read(void *user, enum record_kind kind, const void *record) {
  (void)user, (void)record;
  world.rows_read++;
  if (kind == RECORD_KIND_payload && ++world.payloads_loaded > world.most_payloads_loaded)
    world.most_payloads_loaded = world.payloads_loaded;
  return NULL;
}

static enum store_outcome count_commit(void *user, const struct store_group *group, bool *applies) {
  const struct record_changes *changes = &group->changes;
  uint32_t rows = changes->write_count + changes->event_count;
  uint32_t payloads = 0;
  (void)user;
  *applies = true;
  for (uint32_t i = 0; i < changes->write_count; i++)
    payloads += changes->writes[i].record_kind == RECORD_KIND_payload;
  if (rows > world.most_rows) world.most_rows = rows;
  if (payloads > world.most_payloads) world.most_payloads = payloads;
  world.commits_left -= rows > 0;
  return STORE_APPLIED;
}

static enum ff_rc before_fetch(void *user, struct ff_error *error) {
  (void)user;
  world.payloads_loaded = 0;
  if (world.fetches_left && !--world.fetches_left)
    assert_int_equal(call_on(world.rival, OP_replay_execution,
                             FF_WITH(replay_execution, .execution_id = world.retried), NULL),
                     0);
  return world.commits_left ? FF_OK : error_set(error, FF_CODE_transport, "the store has failed");
}

static struct engine *open_engine(void) {
  static const struct store_faults faults = {
      .before_fetch = before_fetch, .group = count_commit, .spoiled = count_read};
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .manual = true, .faults = &faults};
  struct engine *e = NULL;
  options.open.clock_ms = read_clock;
  options.open.dev_mode = true;
  assert_int_equal(engine_open(ff_text("memory:budget"), &options, &e, NULL), FF_OK);
  return e;
}

static int set_up(void **state) {
  (void)state;
  memset(&world, 0, sizeof world);
  world.now = INT64_C(1700000000000);
  world.commits_left = -1;
  world.engine = open_engine();
  world.rival = open_engine();
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  engine_close(world.engine);
  engine_close(world.rival);
  arena_fini(&world.arena);
  return 0;
}

static void run_background_work(void) {
  while (engine_step(world.engine, world.now)) {
  }
}

static uint32_t count_rows(enum index_id index) {
  static const struct execution zeros;
  struct record_scan scan = {.index = index, .from = &zeros, .limit = 10000};
  struct read_loads loads = {.scans = &scan, .scan_count = 1};
  int64_t now = 0;
  assert_int_equal(reader_fetch(world.engine, &loads, &world.arena, &now, NULL), FF_OK);
  return scan.count;
}

static struct ff_str submit(const char *queue, struct ff_bytes input) {
  struct ff_submit_result run;
  CALL(submit, &run, .lane_id = ff_text(queue), .input_payload = input);
  struct ff_str id = arena_text(&world.arena, ff_text(run.execution_id.text));
  ff_clear(&run);
  return id;
}

static struct ff_handle claim(const char *queue) {
  struct ff_claim_result claimed;
  CALL(claim, &claimed, .lane_id = ff_text(queue), WORKER, .lease_ttl_ms = 60000);
  struct ff_handle handle = claimed.handle;
  ff_clear(&claimed);
  return handle;
}

/* Returns the ID of the last child. */
static struct ff_str start_children(const char *parents, const char *queue, int count) {
  struct ff_handle parent = claim(parents);
  struct ff_str id = {0};
  for (int i = 0; i < count; i++) {
    struct ff_start_child_result child;
    CALL(start_child, &child, .handle = parent, .name = arena_printf(&world.arena, "%d", i),
         .lane_id = ff_text(queue));
    id = arena_text(&world.arena, ff_text(child.step.child_execution_id.text));
    ff_clear(&child);
  }
  return id;
}

static void cancel(struct ff_str id) {
  CALL(cancel_execution, NULL, .execution_id = id, .reason = TEXT_LIT("test"),
       .source = TEXT_LIT("operator_override"));
  run_background_work();
}

struct tree {
  struct ff_str root, branch, leaf;
};

static struct tree cancelled_tree(int branches) {
  struct tree tree = {.root = submit("root", (struct ff_bytes){0})};
  tree.branch = start_children("root", "branch", branches);
  for (int i = 0; i < branches; i++) tree.leaf = start_children("branch", "leaf", 100);
  cancel(tree.root);
  return tree;
}

static void a_tree_is_cancelled_and_erased_in_bounded_commits(void **state) {
  struct ff_erase_run_result result;
  struct tree tree = cancelled_tree(10);
  (void)state;
  assert_in_range(world.most_rows, 1, 2000);
  world.rows_read = 0;
  CALL(erase_run, NULL, .execution_id = tree.leaf);
  assert_in_range(world.rows_read, 1, 30);
  for (int dry_run = 1; dry_run >= 0; dry_run--) {
    CALL(erase_run, &result, .execution_id = tree.root, .dry_run = dry_run);
    assert_int_equal(result.erased, 1010);
    ff_clear(&result);
  }
  assert_in_range(world.most_rows, 1, 2000);
  assert_int_equal(count_rows(INDEX_walk_execution) + count_rows(INDEX_walk_step), 0);
}

/* Branches are hidden after their children, so not in the first commit. */
static void an_erasure_is_decided_by_its_first_commit(void **state) {
  struct tree tree = cancelled_tree(6);
  (void)state;
  world.now += 60000;
  world.fetches_left = 1000;
  CALL(erase_run, NULL, .execution_id = tree.root, .dry_run = true);
  world.fetches_left = 1000 - world.fetches_left + 1; /* right after the check */
  world.retried = tree.branch;
  for (int i = 0; i < 2; i++) {
    assert_int_equal(TRY_CALL(erase_run, NULL, .execution_id = tree.root),
                     FF_CODE_execution_not_terminal);
    assert_int_equal(count_rows(INDEX_walk_erasure), 0);
  }
  cancel(tree.branch);

  world.commits_left = 1;
  assert_int_equal(TRY_CALL(erase_run, NULL, .execution_id = tree.root), FF_CODE_transport);
  engine_close(world.engine);
  world.commits_left = -1;
  world.engine = open_engine();
  assert_int_equal(TRY_CALL(replay_execution, NULL, .execution_id = tree.branch),
                   FF_CODE_execution_not_found);
  assert_int_equal(count_rows(INDEX_walk_erasure), 501);
  CALL(run_scanner, NULL, .name = TEXT_LIT("retention_trimmer"));
  run_background_work();
  assert_int_equal(count_rows(INDEX_walk_execution) + count_rows(INDEX_walk_erasure), 0);
}

static void an_erasure_blocks_retries_at_any_depth(void **state) {
  struct ff_str root = submit("deep", (struct ff_bytes){0}), deep = {0};
  (void)state;
  for (int i = 0; i < 17; i++) deep = start_children("deep", "deep", 1);
  (void)start_children("deep", "leaf", 501);
  cancel(root);
  CALL(replay_execution, NULL, .execution_id = deep);
  cancel(deep);
  world.commits_left = 1;
  assert_int_equal(TRY_CALL(erase_run, NULL, .execution_id = root), FF_CODE_transport);
  engine_close(world.engine);
  world.commits_left = -1;
  world.engine = open_engine();
  assert_int_equal(TRY_CALL(replay_execution, NULL, .execution_id = deep),
                   FF_CODE_replay_not_allowed);
}

static void retention_hides_a_long_run_and_deletes_it_in_pages(void **state) {
  struct ff_str id = submit("long", (struct ff_bytes){0});
  struct ff_handle handle = claim("long");
  (void)state;
  for (int i = 0; i < 2100; i++)
    CALL(save_step, NULL, .handle = handle, .name = arena_printf(&world.arena, "%d", i));
  cancel(id);
  world.now += 2 * DAY_MS;
  while (count_rows(INDEX_walk_step) == 2100) {
    world.commits_left = 1;
    (void)TRY_CALL(run_scanner, NULL, .name = TEXT_LIT("retention_trimmer"));
    world.commits_left = -1;
  }
  assert_int_equal(count_rows(INDEX_walk_execution), 1);
  assert_int_equal(TRY_CALL(replay_execution, NULL, .execution_id = id),
                   FF_CODE_execution_not_found);
  world.now += 60000;
  run_background_work();
  assert_in_range(world.most_rows, 1, 2000);
  assert_int_equal(count_rows(INDEX_walk_execution) + count_rows(INDEX_walk_step), 0);
}

static void commits_and_their_loads_are_bounded_by_bytes(void **state) {
  struct ff_bytes input = {arena_zalloc(&world.arena, 1 << 20), 1 << 20};
  (void)state;
  for (int i = 0; i < 40; i++) {
    struct ff_str id = submit("large", input);
    cancel(id);
    if (i % 2) CALL(erase_run, NULL, .execution_id = id, .defer = true);
  }
  struct ff_finish_erasures_args finish = FF_ARGS(finish_erasures);
  assert_int_equal(call_on(world.engine, OP_finish_erasures, &finish, NULL), 0);
  world.now += 2 * DAY_MS;
  run_background_work();
  assert_int_equal(world.most_payloads, 4);
  assert_in_range(world.most_payloads_loaded, 4, 16);
  assert_int_equal(count_rows(INDEX_walk_execution), 0);
}

static void approvals_are_listed_without_reading_other_waits(void **state) {
  (void)state;
  for (int i = 0; i < 50; i++) {
    (void)submit("waits", (struct ff_bytes){0});
    CALL(await_step, NULL, .handle = claim("waits"), .name = TEXT_LIT("s"), .signal = TEXT_LIT("s"),
         .question = ff_text(i == 49 ? "Pay?" : NULL));
  }
  world.rows_read = 0;
  CALL(list_approvals, NULL, .limit = 10);
  CALL(list_waits, NULL, .questions = true);
  assert_int_equal(world.rows_read, 4); /* the step and its run, for each call */
}

/* The finished run belongs to a queue that its task has left. */
static void a_queue_is_listed_without_scanning_default(void **state) {
  struct ff_task_definition task = {.name = TEXT_LIT("mail"), .lane_id = TEXT_LIT("old")};
  struct ff_query_executions_result page;
  (void)state;
  for (int i = 0; i < 2; i++, task.lane_id = TEXT_LIT("new")) {
    CALL(register_tasks, NULL, .worker_instance_id = TEXT_LIT("w"), .liveness_ttl_ms = 60000,
         .tasks = {&task, 1});
    struct ff_submit_result run;
    CALL(submit, &run, .execution_kind = task.name, .offer_by_kind = true);
    cancel(ff_text(run.execution_id.text));
    ff_clear(&run);
    world.now++;
  }
  for (int i = 0; i < 1500; i++) (void)submit("default", (struct ff_bytes){0});
  world.rows_read = 0;
  CALL(query_executions, &page, .queue = TEXT_LIT("old"), .newest_first = true);
  assert_int_equal(page.executions.count, 1);
  assert_in_range(world.rows_read, 1, 1000);
  ff_clear(&page);
}

/* The queue's index runs out of rows at the same step at which the tag's index fills the page. */
static void a_full_page_of_tagged_runs_needs_no_second_walk(void **state) {
  enum { PAGE = 500 };
  struct ff_pair tag = {TEXT_LIT("import"), TEXT_LIT("old")};
  struct ff_query_executions_result page;
  (void)state;
  for (int i = 0; i < 4 * PAGE; i++) (void)submit("q", (struct ff_bytes){0});
  world.now++;
  for (int i = 0; i < 2 * PAGE; i++) {
    struct ff_submit_result run;
    CALL(submit, &run, .lane_id = TEXT_LIT("q"), .tags = {&tag, 1});
    cancel(ff_text(run.execution_id.text));
    ff_clear(&run);
  }
  world.rows_read = 0;
  CALL(query_executions, &page, .lane_id = TEXT_LIT("q"), .tag_key = tag.key,
       .tag_value = tag.value, .public_state = TEXT_LIT("completed,cancelled"), .limit = PAGE);
  assert_int_equal(page.executions.count, PAGE);
  assert_in_range(world.rows_read, PAGE, 4 * (PAGE + 1)); /* a second walk reads over 2,600 */
  ff_clear(&page);
}

/* Runs with keys are spread over partitions, so the index doesn't have them in claim order. */
static void runs_ahead_are_counted_without_loading_them(void **state) {
  static const uint32_t positions[] = {0, 10, 50, 555, 1000, 1001, 1099};
  struct ff_str ids[1100];
  (void)state;
  for (uint32_t i = 0; i < ARRAY_LEN(ids); i++) {
    struct ff_submit_result run;
    world.now += i == 1 || i == 500 || i == 900;
    CALL(submit, &run, .lane_id = TEXT_LIT("q"), .execution_kind = TEXT_LIT("t"),
         .key_by_kind = true, .idempotency_key = arena_printf(&world.arena, "%u", i));
    ids[i] = arena_text(&world.arena, ff_text(run.execution_id.text));
    ff_clear(&run);
  }
  for (size_t i = 0; i < ARRAY_LEN(positions); i++) {
    struct ff_why_result why;
    world.rows_read = 0;
    CALL(why, &why, .execution_id = ids[positions[i]]);
    assert_int_equal(why.ahead, positions[i] > 1000 ? 1000 : positions[i]);
    assert_int_equal(why.ahead_or_more, positions[i] > 1000);
    assert_in_range(world.rows_read, 1, 5);
    ff_clear(&why);
  }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
  const struct CMUnitTest tests[] = {TEST(a_tree_is_cancelled_and_erased_in_bounded_commits),
                                     TEST(an_erasure_is_decided_by_its_first_commit),
                                     TEST(an_erasure_blocks_retries_at_any_depth),
                                     TEST(retention_hides_a_long_run_and_deletes_it_in_pages),
                                     TEST(commits_and_their_loads_are_bounded_by_bytes),
                                     TEST(runs_ahead_are_counted_without_loading_them),
                                     TEST(approvals_are_listed_without_reading_other_waits),
                                     TEST(a_queue_is_listed_without_scanning_default),
                                     TEST(a_full_page_of_tagged_runs_needs_no_second_walk)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
