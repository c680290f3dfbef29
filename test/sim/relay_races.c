/*
 * An engine on a sharded store stalls at any store call, while another engine copies and delivers an
 * event, or also erases its subject.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "test/lib/members.h"
#include "engine/engine.h"

#define NOW INT64_C(1700000000000)

static struct engine *rival;
static int calls_until_stall;
static uint32_t erased;

static int64_t read_clock(void *user) {
  (void)user;
  return NOW;
}

static void settle(struct engine *e, int64_t now) {
  while (engine_step(e, now)) {
  }
}

static enum ff_rc let_rival_erase(void *user, struct ff_error *error) {
  struct ff_erase_subject_result result;
  (void)user;
  if (--calls_until_stall) return FF_OK;
  settle(rival, NOW);
  const void *args = FF_WITH(erase_subject, .subject = TEXT_LIT("ann"));
  assert_int_equal(engine_call(rival, OP_erase_subject, args, &result, error), FF_OK);
  erased = result.erased;
  return FF_OK;
}

static struct engine *open_engine(const struct store_faults *faults) {
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .manual = true, .faults = faults};
  struct engine *e = NULL;
  options.open.clock_ms = read_clock;
  options.open.dev_mode = true;
  assert_int_equal(engine_open(ff_text("memory:relays?shards=3"), &options, &e, NULL), FF_OK);
  return e;
}

static void publish(struct engine *e, const char *subject) {
  struct ff_publish_event_result result;
  const void *args = FF_WITH(publish_event, .name = TEXT_LIT("paid"), .subject = ff_text(subject));
  assert_int_equal(engine_call(e, OP_publish_event, args, &result, NULL), FF_OK);
}

static void expect_in_every_shard(struct engine *e, size_t count) {
  for (uint32_t i = 0; i < 3; i++) {
    struct ff_list_published_events_args args = FF_ARGS(list_published_events);
    struct ff_list_published_events_result result;
    assert_int_equal(
        engine_call(shards_member(e, i), OP_list_published_events, &args, &result, NULL), FF_OK);
    assert_int_equal(result.events.count, count);
    ff_clear(&result);
  }
}

static void an_erased_event_is_not_copied_again(void **state) {
  static const struct store_faults stalls = {.before_fetch = let_rival_erase,
                                             .before_apply = let_rival_erase};
  uint32_t races = 0;
  (void)state;
  for (int call = 1, has_stalled = 1; has_stalled; call++) {
    struct engine *publisher = open_engine(&stalls);
    rival = open_engine(NULL);
    erased = 0;
    calls_until_stall = call;
    publish(publisher, "ann");
    has_stalled = calls_until_stall <= 0;
    calls_until_stall = 0;
    races += erased;
    /* This event can have a position below the erasure mark, and must still be copied. */
    publish(publisher, "bob");
    settle(publisher, NOW);
    expect_in_every_shard(publisher, 2 - erased);
    engine_close(publisher);
    engine_close(rival);
  }
  assert_true(races >= 6);
}

static enum ff_rc let_rival_deliver(void *user, struct ff_error *error) {
  (void)user, (void)error;
  if (!--calls_until_stall) settle(rival, NOW);
  return FF_OK;
}

static void expect_new_run(struct engine *e) {
  struct ff_pair subject = {TEXT_LIT(FF_SUBJECT_TAG), TEXT_LIT("ann")};
  struct ff_submit_result result;
  const void *args =
      FF_WITH(submit, .execution_kind = TEXT_LIT("remind"), .tags = {&subject, 1},
              .idempotency_key = TEXT_LIT("k"), .unique_until = FF_unique_until_finished);
  assert_int_equal(engine_call(e, OP_submit, args, &result, NULL), FF_OK);
  assert_int_equal(result.outcome, FF_outcome_created);
}

static void a_submission_does_not_join_a_cancelled_run(void **state) {
  static const struct store_faults stalls = {.before_fetch = let_rival_deliver};
  struct ff_str event = TEXT_LIT("paid");
  struct ff_task_definition task = {.name = TEXT_LIT("remind")};
  struct ff_task_options options = {.cancel_on = {&event, 1}};
  const void *args =
      FF_WITH(register_tasks, .worker_instance_id = TEXT_LIT("w"), .liveness_ttl_ms = 60000,
              .tasks = {&task, 1}, .options = {&options, 1});
  (void)state;
  for (int call = 1, has_stalled = 1; has_stalled; call++) {
    struct ff_register_tasks_result registered;
    struct engine *submitter = open_engine(&stalls);
    rival = open_engine(NULL);
    assert_int_equal(engine_call(rival, OP_register_tasks, args, &registered, NULL), FF_OK);
    ff_clear(&registered);
    expect_new_run(rival);
    publish(rival, "ann");
    calls_until_stall = call;
    expect_new_run(submitter);
    has_stalled = calls_until_stall <= 0;
    calls_until_stall = 0;
    engine_close(submitter);
    engine_close(rival);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(an_erased_event_is_not_copied_again),
                                     cmocka_unit_test(a_submission_does_not_join_a_cancelled_run)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
