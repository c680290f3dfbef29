/*
 * The batch executor driven by hand on the memory store: bounds of asynchronous calls, the poll of
 * waiting claims, batches that take effect in part.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "flowfabric/flowfabric.h"
#include "op/op.h"
#include "op/values/values.h"
#include "store/store.h"

#define URL "memory:test_executor"

/* ---- the world ---- */

static int64_t now;

static struct {
  uint32_t answered, claimed, completed, conflicts_left, failures_left, commits;
} seen;

static int64_t clock_ms(void *user) {
  (void)user;
  return now;
}

static void quiet(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

static struct engine *open_engine(const struct ff_open_options *open,
                                  const struct store_faults *faults) {
  struct engine_options options = {.open = *open, .manual = true, .faults = faults};
  struct engine *engine;
  struct ff_error error;
  options.open.size = sizeof options.open;
  options.open.clock_ms = clock_ms;
  options.open.log = quiet;
  options.open.no_scanners = true;
  options.open.seed = 7;
  now = 1700000000000;
  seen.answered = seen.claimed = seen.completed = 0;
  if (engine_open(TEXT_LIT(URL), &options, &engine, &error) != FF_OK) fail_msg("%s", error.detail);
  (void)engine_step(engine, now); /* it knows the time from its steps */
  return engine;
}

static uint32_t steps(struct engine *engine) {
  uint32_t n = 0;
  while (engine_step(engine, now)) n++;
  return n;
}

static void complete(struct engine *engine, const struct ff_handle *handle) {
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  struct ff_error error;
  args.handle = *handle;
  if (engine_call(engine, OP_complete, &args, &result, &error) != FF_OK)
    fail_msg("%s", error.detail);
  values_free(result.memory);
  seen.completed++;
}

/* What is claimed is completed at once. */
static void take_claim(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct ff_claim_task_result *claim = result;
  (void)error;
  seen.answered++;
  if (rc != FF_OK || claim->outcome != FF_outcome_claimed) return;
  seen.claimed++;
  complete(user, &claim->task.handle);
}

static void done(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  (void)user, (void)rc, (void)result, (void)error;
  seen.answered++;
}

static enum ff_rc wait_for_work(struct engine *engine, struct ff_str lane,
                                struct ff_error *error) {
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.lease_ttl_ms = 30000;
  args.max_wait_ms = 10000;
  return engine_call_async(engine, OP_claim_task, &args, take_claim, engine, error);
}

/* The payload is a record of its own. */
static void submit(struct engine *engine, struct ff_str lane) {
  static char payload[1000];
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_error error;
  args.lane_id = lane;
  args.input_payload = (struct ff_bytes){payload, sizeof payload};
  if (engine_call(engine, OP_submit, &args, &result, &error) != FF_OK) fail_msg("%s", error.detail);
  values_free(result.memory);
}

static void assert_context(const struct ff_error *error, const char *key, const char *value) {
  for (uint32_t i = 0; i < error->context_count; i++)
    if (strcmp(error->context[i].key, key) == 0) {
      assert_string_equal(error->context[i].value, value);
      return;
    }
  fail_msg("no %s in the context of: %s", key, error->detail);
}

/* ---- bounds of asynchronous calls ---- */

static void async_calls_are_counted(void **state) {
  (void)state;
  struct ff_open_options options = {.async_limit = 2};
  struct engine *engine = open_engine(&options, NULL);
  struct ff_error error;
  for (int i = 0; i < 2; i++)
    assert_int_equal(wait_for_work(engine, TEXT_LIT("a"), &error), FF_OK);
  steps(engine);
  assert_int_equal(seen.answered, 0);
  assert_int_equal(wait_for_work(engine, TEXT_LIT("a"), &error), FF_RESOURCE_EXHAUSTED);
  assert_string_equal(error.detail, "too many pending asynchronous calls (2)");
  assert_context(&error, "pool", "async");
  assert_context(&error, "max", "2");

  submit(engine, TEXT_LIT("a")); /* one is answered: there is room for one more */
  steps(engine);
  assert_int_equal(seen.claimed, 1);
  assert_int_equal(wait_for_work(engine, TEXT_LIT("a"), &error), FF_OK);
  assert_int_equal(wait_for_work(engine, TEXT_LIT("a"), &error), FF_RESOURCE_EXHAUSTED);
  engine_close(engine);
}

static enum ff_rc submit_large(struct engine *engine, size_t bytes, struct ff_error *error) {
  static char payload[4000];
  struct ff_submit_args args = FF_ARGS(submit);
  args.lane_id = TEXT_LIT("a");
  args.input_payload = (struct ff_bytes){payload, bytes};
  return engine_call_async(engine, OP_submit, &args, done, NULL, error);
}

static void async_bytes_are_counted(void **state) {
  (void)state;
  struct ff_open_options options = {.async_bytes_limit = 3000};
  struct engine *engine = open_engine(&options, NULL);
  struct ff_error error;
  assert_int_equal(submit_large(engine, 4000, &error), FF_OK); /* alone, whatever its size */
  assert_int_equal(submit_large(engine, 1, &error), FF_RESOURCE_EXHAUSTED);
  assert_context(&error, "pool", "async_bytes");
  assert_context(&error, "max", "3000");
  steps(engine);
  assert_int_equal(submit_large(engine, 1000, &error), FF_OK);
  assert_int_equal(submit_large(engine, 1000, &error), FF_OK);
  assert_int_equal(submit_large(engine, 1000, &error), FF_RESOURCE_EXHAUSTED);
  steps(engine);
  assert_int_equal(seen.answered, 3);
  engine_close(engine);
}

/* ---- the poll of waiting claims ---- */

static uint64_t batches(struct engine *engine) {
  struct ff_engine_stats_args args = FF_ARGS(engine_stats);
  struct ff_engine_stats_result result;
  struct ff_error error;
  uint64_t n = 0;
  assert_int_equal(engine_call(engine, OP_engine_stats, &args, &result, &error), FF_OK);
  for (size_t i = 0; i < result.stats.count; i++)
    if (text_equal_c(result.stats.items[i].key, "batches"))
      assert_true(parse_u64(result.stats.items[i].value, &n));
  values_free(result.memory);
  return n;
}

/* One call a batch: as many batches as calls that try. */
static void a_poll_tries_once_for_each_kind(void **state) {
  (void)state;
  struct ff_open_options options = {.batch_limit = 1};
  struct engine *engine = open_engine(&options, NULL), *other = open_engine(&options, NULL);
  struct ff_error error;
  for (int i = 0; i < 9; i++)
    assert_int_equal(wait_for_work(engine, i < 6 ? TEXT_LIT("a") : TEXT_LIT("b"), &error), FF_OK);
  steps(engine);
  assert_int_equal(seen.answered, 0);

  uint64_t before = batches(engine);
  submit(other, TEXT_LIT("elsewhere")); /* a hint, and nothing for us */
  steps(engine);
  assert_int_equal(batches(engine) - before, 2);

  for (int i = 0; i < 5; i++) submit(other, TEXT_LIT("a"));
  steps(engine);
  assert_int_equal(seen.claimed, 5);
  assert_int_equal(seen.answered, 5);
  engine_close(engine);
  engine_close(other);
}

static void record_claim(void *has_claimed, enum ff_rc rc, void *result,
                         const struct ff_error *error) {
  const struct ff_claim_task_result *claim = result;
  (void)error;
  *(bool *)has_claimed = rc == FF_OK && claim->outcome == FF_outcome_claimed;
}

/* Otherwise a worker that releases a run of an unknown task can get that run back every time. */
static void a_poll_preserves_the_order_of_claims(void **state) {
  (void)state;
  static const char *const own_lanes[] = {"x", "y", "x", "z", "y", "last"};
  bool has_claimed[ARRAY_LEN(own_lanes)] = {0};
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, NULL), *other = open_engine(&options, NULL);
  struct ff_error error;
  for (size_t i = 0; i < ARRAY_LEN(own_lanes); i++) {
    struct ff_str lanes[] = {TEXT_LIT("shared"), ff_text(own_lanes[i])};
    struct ff_claim_task_args args = FF_ARGS(claim_task);
    args.lane_ids = (struct ff_strs){lanes, 2};
    args.worker_id = args.worker_instance_id = TEXT_LIT("w");
    args.lease_ttl_ms = args.max_wait_ms = 30000;
    assert_int_equal(
        engine_call_async(engine, OP_claim_task, &args, record_claim, &has_claimed[i], &error),
        FF_OK);
    steps(engine);
  }
  for (size_t i = 0; i < ARRAY_LEN(own_lanes); i++) {
    submit(other, TEXT_LIT("elsewhere")); /* causes a poll that finds nothing */
    steps(engine);
    submit(engine, TEXT_LIT("shared"));
    steps(engine);
    assert_true(has_claimed[i]);
  }
  engine_close(engine);
  engine_close(other);
}

/* A claim that found nothing, and behind it in the same batch the work it waits for. */
static void the_batch_itself_makes_the_work(void **state) {
  (void)state;
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, NULL);
  struct ff_error error;
  struct ff_submit_args args = FF_ARGS(submit);
  submit(engine, TEXT_LIT("b")); /* no registration of the lane comes between */
  args.lane_id = TEXT_LIT("a");
  assert_int_equal(wait_for_work(engine, TEXT_LIT("a"), &error), FF_OK);
  assert_int_equal(engine_call_async(engine, OP_submit, &args, done, NULL, &error), FF_OK);
  steps(engine);
  assert_int_equal(seen.claimed, 1);
  engine_close(engine);
}

/* ---- batches that are refused ---- */

static enum store_outcome refuse_some(void *user, const struct store_group *group,
                                      bool *really_apply) {
  bool creates = false;
  (void)user, (void)really_apply;
  for (uint32_t i = 0; i < group->changes.write_count; i++)
    creates |= group->changes.writes[i].record_kind == RECORD_KIND_execution;
  if (!creates) return STORE_APPLIED;
  return seen.conflicts_left && seen.conflicts_left-- ? STORE_CONFLICT : STORE_APPLIED;
}

static void a_conflict_runs_all_items_again(void **state) {
  (void)state;
  struct store_faults faults = {.group = refuse_some};
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, &faults);
  struct ff_create_execution_args items[3] = {0};
  static const char *const ids[] = {"{fp:7}:01234567-89ab-7cde-8f00-000000000001",
                                    "{fp:9}:01234567-89ab-7cde-8f00-000000000002",
                                    "{fp:8}:01234567-89ab-7cde-8f00-000000000003"};
  for (int i = 0; i < 3; i++) items[i].execution_id = ff_text(ids[i]);
  struct ff_create_executions_args args = FF_ARGS(create_executions);
  struct ff_create_executions_result result;
  struct ff_error error;
  args.items = (struct ff_create_list){items, 3};
  seen.conflicts_left = 2;
  if (engine_call(engine, OP_create_executions, &args, &result, &error) != FF_OK)
    fail_msg("%s", error.detail);
  assert_int_equal(seen.conflicts_left, 0);
  assert_int_equal(result.slots.count, 3);
  for (int i = 0; i < 3; i++) {
    assert_int_equal(result.slots.items[i].outcome, FF_outcome_created);
    assert_string_equal(result.slots.items[i].execution_id.text, ids[i]);
  }
  values_free(result.memory);
  engine_close(engine);
}

static enum store_outcome refuse_empty(void *user, const struct store_group *group,
                                       bool *really_apply) {
  (void)user, (void)really_apply;
  if (group->changes.write_count || group->changes.event_count) return STORE_APPLIED;
  return seen.conflicts_left && seen.conflicts_left-- ? STORE_CONFLICT : STORE_APPLIED;
}

/* An answer that writes nothing rests on what was read all the same: when the store says that this was a
 * wrong guess, it is found anew. */
static void an_answer_from_a_wrong_guess_is_found_anew(void **state) {
  (void)state;
  struct store_faults faults = {.group = refuse_empty, .recalls = true};
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, &faults);
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  struct ff_claim_task_result result;
  struct ff_error error;
  submit(engine, TEXT_LIT("a"));
  args.lane_ids = (struct ff_strs){&TEXT_LIT("b"), 1};
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.lease_ttl_ms = 30000;
  seen.conflicts_left = 2;
  uint64_t before = batches(engine);
  if (engine_call(engine, OP_claim_task, &args, &result, &error) != FF_OK)
    fail_msg("%s", error.detail);
  assert_int_equal(result.outcome, FF_outcome_none);
  assert_int_equal(batches(engine) - before, 3);
  values_free(result.memory);
  engine_close(engine);
}

static enum ff_rc drop_connection(void *user, struct ff_error *error) {
  (void)user;
  if (!seen.failures_left) return FF_OK;
  seen.failures_left--;
  return error_set(error, FF_CODE_transport, "the connection was closed");
}

static void attempts_lost_to_an_outage_are_not_reported_as_contention(void **state) {
  (void)state;
  struct store_faults faults = {
      .before_apply = drop_connection, .group = refuse_empty, .recalls = true};
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, &faults);
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  struct ff_claim_task_result result;
  struct ff_error error;
  submit(engine, TEXT_LIT("a"));
  args.lane_ids = (struct ff_strs){&TEXT_LIT("b"), 1};
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.lease_ttl_ms = 30000;
  for (uint32_t failures = 0; failures < 3; failures++) {
    seen.failures_left = failures;
    seen.conflicts_left = 3 - failures;
    assert_int_not_equal(engine_call(engine, OP_claim_task, &args, &result, &error), FF_OK);
    assert_int_equal(error.code, failures ? FF_CODE_transport : FF_CODE_retry_exhausted);
  }
  engine_close(engine);
}

static enum ff_rc drop_nth_fetch(void *user, struct ff_error *error) {
  uint32_t *fetches_left = user;
  if (!*fetches_left || --*fetches_left) return FF_OK;
  return error_set(error, FF_CODE_transport, "the connection was closed");
}

static enum store_outcome count_commit(void *user, const struct store_group *group,
                                       bool *really_apply) {
  (void)user, (void)really_apply;
  seen.commits += group->changes.write_count > 0;
  return STORE_APPLIED;
}

/* The connection breaks after the first command has run, while a later one is still loading. If that one took effect
 * alone, the worker's retry would apply the commands in the wrong order. */
static void no_command_overtakes_one_that_the_store_failed(void **state) {
  (void)state;
  for (uint32_t failing_fetch = 1; failing_fetch <= 3; failing_fetch++) {
    uint32_t fetches_left = 0;
    struct store_faults faults = {.user = &fetches_left,
                                  .before_fetch = drop_nth_fetch,
                                  .before_apply = drop_connection,
                                  .group = count_commit};
    struct engine *engine = open_engine(&(struct ff_open_options){0}, &faults);
    struct ff_apply_commands_args claim = FF_ARGS(apply_commands), args = FF_ARGS(apply_commands);
    struct ff_apply_commands_result claimed, result;
    struct ff_error error;
    submit(engine, TEXT_LIT("a"));
    claim.lane_ids = (struct ff_strs){&TEXT_LIT("a"), 1};
    claim.worker_id = claim.worker_instance_id = TEXT_LIT("w");
    claim.lease_ttl_ms = 30000;
    claim.max = 1;
    assert_int_equal(engine_call(engine, OP_apply_commands, &claim, &claimed, &error), FF_OK);
    struct ff_handle handle = claimed.runs.items[0].task.handle;
    struct ff_command commands[] = {
        {.type = FF_command_type_save_step, .handle = handle, .name = TEXT_LIT("first")},
        {.type = FF_command_type_emit, .handle = handle, .values = {&TEXT_LIT("1"), 1}}};
    args.commands = (struct ff_commands){commands, ARRAY_LEN(commands)};

    fetches_left = failing_fetch;
    seen.failures_left = 1;
    seen.commits = 0;
    assert_int_equal(engine_call(engine, OP_apply_commands, &args, &result, &error), FF_TRANSPORT);
    assert_int_equal(seen.commits, 0);
    fetches_left = seen.failures_left = 0;
    assert_int_equal(engine_call(engine, OP_apply_commands, &args, &result, &error), FF_OK);
    assert_true(result.results.items[0].saved);
    values_free(result.memory);
    values_free(claimed.memory);
    engine_close(engine);
  }
}

static enum store_outcome outrun(void *user, const struct store_group *group, bool *really_apply) {
  (void)user, (void)group, (void)really_apply;
  return seen.conflicts_left && seen.conflicts_left-- ? STORE_OUTRUN : STORE_APPLIED;
}

/* Who waits for rows of many others is not refused because these are quicker. */
static void whoever_is_outrun_goes_on(void **state) {
  (void)state;
  struct store_faults faults = {.group = outrun};
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, &faults);
  seen.conflicts_left = 20;
  submit(engine, TEXT_LIT("a"));
  assert_int_equal(seen.conflicts_left, 0);
  engine_close(engine);
}

static enum store_outcome outrun_in_lane(void *user, const struct store_group *group,
                                         bool *really_apply) {
  (void)user, (void)really_apply;
  for (uint32_t i = 0; i < group->changes.write_count; i++) {
    const struct execution *x = group->changes.writes[i].record;
    if (group->changes.writes[i].record_kind == RECORD_KIND_execution &&
        text_equal_c(x->lane_id, "contested") && x->lifecycle_phase == FF_lifecycle_phase_active)
      return STORE_OUTRUN;
  }
  return STORE_APPLIED;
}

/* CV-5: the claim is beaten every time, the completion in its batch has no rival. */
static void nobody_fails_for_the_races_of_others(void **state) {
  (void)state;
  struct store_faults faults = {.group = outrun_in_lane};
  struct ff_open_options options = {0};
  struct engine *engine = open_engine(&options, &faults);
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  struct ff_claim_task_result result;
  struct ff_error error;
  submit(engine, TEXT_LIT("a"));
  submit(engine, TEXT_LIT("contested"));
  args.lane_ids = (struct ff_strs){&TEXT_LIT("a"), 1};
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.lease_ttl_ms = 30000;
  assert_int_equal(engine_call(engine, OP_claim_task, &args, &result, &error), FF_OK);
  assert_int_equal(wait_for_work(engine, TEXT_LIT("contested"), &error), FF_OK);
  complete(engine, &result.task.handle);
  steps(engine);
  assert_int_equal(seen.answered, 1);
  assert_int_equal(seen.claimed, 0);
  values_free(result.memory);
  engine_close(engine);
}

/* ---- rounds of loading ---- */

/* Each of a hundred due items needs more than its arguments name: their loads are shared. */
static void rounds_do_not_grow_with_the_items(void **state) {
  (void)state;
  enum { ITEMS = 100 };
  struct ff_open_options options = {.retention_ms = 1000};
  struct engine *engine = open_engine(&options, NULL);
  struct ff_error error;
  for (int i = 0; i < ITEMS; i++) {
    submit(engine, TEXT_LIT("due"));
    assert_int_equal(wait_for_work(engine, TEXT_LIT("due"), &error), FF_OK);
  }
  steps(engine);
  assert_int_equal(seen.completed, ITEMS);

  now += 1001;
  struct ff_run_scanner_args args = FF_ARGS(run_scanner);
  struct ff_run_scanner_result result;
  assert_int_equal(engine_call(engine, OP_run_scanner, &args, &result, &error), FF_OK);
  assert_int_equal(result.errors, 0);
  assert_int_equal(result.processed, ITEMS);
  engine_close(engine);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(async_calls_are_counted), cmocka_unit_test(async_bytes_are_counted),
      cmocka_unit_test(a_poll_tries_once_for_each_kind),
      cmocka_unit_test(a_poll_preserves_the_order_of_claims),
      cmocka_unit_test(the_batch_itself_makes_the_work),
      cmocka_unit_test(a_conflict_runs_all_items_again),
      cmocka_unit_test(an_answer_from_a_wrong_guess_is_found_anew),
      cmocka_unit_test(attempts_lost_to_an_outage_are_not_reported_as_contention),
      cmocka_unit_test(no_command_overtakes_one_that_the_store_failed),
      cmocka_unit_test(whoever_is_outrun_goes_on),
      cmocka_unit_test(nobody_fails_for_the_races_of_others),
      cmocka_unit_test(rounds_do_not_grow_with_the_items)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
