/*
 * A run that joins the admission tree while another engine's batch is loading stays claimable,
 * even if that batch has already loaded the run's previous state.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "op/values/values.h"
#include "test/lib/script.h"

#define NOW INT64_C(1700000000000)

static struct engine *rival;
static struct ff_handle rivals_lease;
static int fetches_left = -1; /* until the rival releases the run; -1 = never */

static int64_t read_clock(void *user) {
  (void)user;
  return NOW;
}

static void call(struct engine *e, enum op_id op, const void *args, void *result) {
  struct ff_error error;
  if (engine_call(e, op, args, result, &error) != FF_OK)
    fail_msg("%s: %s", op_infos[op].name, error.detail);
  values_free(*(struct ff_memory **)result);
}

#define WORKER                                                                       \
  .lane_ids = {&TEXT_LIT("l"), 1}, .worker_id = TEXT_LIT("w"),                       \
  .worker_instance_id = TEXT_LIT("w"), .lease_ttl_ms = 30000

static bool claim(struct ff_handle *lease) {
  struct ff_claim_task_result result;
  call(rival, OP_claim_task, FF_WITH(claim_task, WORKER), &result);
  *lease = result.task.handle;
  return result.outcome == FF_outcome_claimed;
}

static void release(const struct ff_handle *lease) {
  struct ff_command command = {.type = FF_command_type_release, .handle = *lease};
  struct ff_apply_commands_result result;
  call(rival, OP_apply_commands, FF_WITH(apply_commands, .commands = {&command, 1}), &result);
}

static enum ff_rc release_before_fetch(void *user, struct ff_error *error) {
  (void)user, (void)error;
  if (fetches_left >= 0 && fetches_left-- == 0) release(&rivals_lease);
  return FF_OK;
}

static struct engine *open_engine(const struct store_faults *faults) {
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .manual = true, .faults = faults};
  struct engine *e = NULL;
  options.open.clock_ms = read_clock;
  options.open.dev_mode = options.open.no_scanners = true;
  assert_int_equal(engine_open(ff_text("memory:tree-races"), &options, &e, NULL), FF_OK);
  return e;
}

/* Leaves the run with the rival, and returns an earlier lease on it. */
static struct ff_handle submit_and_claim_twice(void) {
  struct ff_submit_result submitted;
  struct ff_handle expired;
  struct ff_str policy = TEXT_LIT("{\"limits\":[\"api\"]}");
  struct ff_delete_limit_result unbounded;
  call(rival, OP_delete_limit, FF_WITH(delete_limit, .limit = TEXT_LIT("api")), &unbounded);
  call(rival, OP_submit, FF_WITH(submit, .lane_id = TEXT_LIT("l"), .policy = policy), &submitted);
  assert_true(claim(&expired));
  release(&expired);
  assert_true(claim(&rivals_lease));
  return expired;
}

static void a_claim_keeps_the_node_of_a_run_that_its_batch_saw_earlier(void **state) {
  const struct store_faults faults = {.before_fetch = release_before_fetch};
  int races = 0;
  (void)state;
  for (bool has_raced = true; has_raced; races += has_raced) {
    rival = open_engine(NULL);
    struct engine *e = open_engine(&faults);
    /* This command loads the run and fails, so no version check covers the run. */
    struct ff_command late = {.type = FF_command_type_release, .handle = submit_and_claim_twice()};
    const void *args = FF_WITH(apply_commands, WORKER, .commands = {&late, 1}, .max = 1);
    struct ff_apply_commands_result result;
    fetches_left = races;
    call(e, OP_apply_commands, args, &result);
    has_raced = fetches_left < 0;
    fetches_left = -1;
    if (has_raced && !result.runs.count && !claim(&rivals_lease))
      fail_msg("the run was lost when it was released before fetch %d", races);
    engine_close(e);
    engine_close(rival);
  }
  assert_true(races > 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_claim_keeps_the_node_of_a_run_that_its_batch_saw_earlier)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
