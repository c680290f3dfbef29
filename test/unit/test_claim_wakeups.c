/*
 * Counts the claims that a submission wakes, if the workers of `default` skip its task (TK-4).
 */
#include "engine/common/counts.h"
#include "test/lib/engine_calls.h"

enum { WORKERS = 50, HOUR_MS = 3600000 };

static struct engine *engine;
static _Atomic int64_t now = 1800000000000;
static atomic_int claimed;

static void run_until_idle(void) {
  while (engine_step(engine, now)) {
  }
}

static void queue_claim(const char *worker, const char *queue) {
  struct ff_str lane = ff_text(queue), task = TEXT_LIT("mail");
  struct ff_apply_commands_args args = FF_ARGS(apply_commands);
  args.max = 1;
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.kinds = (struct ff_strs){&task, 1};
  args.worker_id = args.worker_instance_id = ff_text(worker);
  args.lease_ttl_ms = HOUR_MS;
  args.max_wait_ms = 30000;
  must_start(engine, OP_apply_commands, &args, &claimed);
}

static void start_claim(const char *worker, const char *queue) {
  queue_claim(worker, queue);
  run_until_idle();
}

/* Returns the number of claims that were executed. */
static uint64_t submit_task(const char *task) {
  uint64_t before = engine->counts->operations;
  (void)submit_run(engine,
                   (struct ff_submit_args){.execution_kind = ff_text(task), .offer_by_kind = true});
  run_until_idle();
  return engine->counts->operations - before - 1;
}

static int open_with_idle_workers(void **state) {
  struct engine_options options = options_with_clock(&now);
  struct ff_task_definition tasks[] = {{.name = TEXT_LIT("mail"), .lane_id = TEXT_LIT("default")},
                                       {.name = TEXT_LIT("mix"), .lane_id = TEXT_LIT("audio")},
                                       {.name = TEXT_LIT("encode"), .lane_id = TEXT_LIT("video")}};
  struct ff_strict_level levels[] = {{1}, {1}, {1}};
  struct ff_register_tasks_args args = FF_ARGS(register_tasks);
  struct ff_register_tasks_result result;
  (void)state;
  options.manual = options.open.no_scanners = true;
  engine = must_open("memory:", &options);
  run_until_idle(); /* sets the clock of a manual engine */
  claimed = 0;
  args.worker_instance_id = TEXT_LIT("sdk");
  args.sdk = TEXT_LIT("go/0.5.0");
  args.liveness_ttl_ms = HOUR_MS;
  args.tasks = (struct ff_task_definitions){tasks, ARRAY_LEN(tasks)};
  args.strict = (struct ff_strict_levels){levels, ARRAY_LEN(levels)};
  must_call(engine, OP_register_tasks, &args, &result);
  ff_clear(&result);
  for (int i = 0; i < WORKERS; i++) start_claim("sdk", "default");
  return 0;
}

static int close_engine(void **state) {
  (void)state;
  engine_close(engine);
  return 0;
}

static void a_backlog_of_another_queue_wakes_few_claims(void **state) {
  (void)state;
  (void)submit_task("encode");
  assert_in_range(submit_task("encode"), 0, 2);
  assert_int_equal(claimed, 0);
}

static void a_worker_of_the_queue_gets_a_task_that_it_does_not_name(void **state) {
  (void)state;
  (void)submit_task("mix");
  start_claim("sdk", "video");
  (void)submit_task("encode");
  assert_int_equal(claimed, 1);
}

static void a_claim_earlier_in_the_same_batch_gets_the_run(void **state) {
  (void)state;
  (void)submit_task("mix");
  queue_claim("sdk", "video");
  (void)submit_task("encode");
  assert_int_equal(claimed, 1);
}

static void a_worker_without_an_sdk_gets_the_run(void **state) {
  (void)state;
  (void)submit_task("mix");
  start_claim("shell", "default");
  start_claim("shell", "default");
  (void)submit_task("encode");
  assert_int_equal(claimed, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_with_idle_workers, close_engine)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_backlog_of_another_queue_wakes_few_claims),
      TEST(a_worker_of_the_queue_gets_a_task_that_it_does_not_name),
      TEST(a_claim_earlier_in_the_same_batch_gets_the_run),
      TEST(a_worker_without_an_sdk_gets_the_run),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
