/*
 * An event is acknowledged although its copies to the other shards fail. The timers of their runs
 * must wait until the event has been copied.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/error.h"
#include "engine/common/base.h"
#include "engine/engine.h"

#define START INT64_C(1700000000000)
enum { SHARDS = 3, HOUR_MS = 3600000, TIMER_MS = 100 };

static struct engine *engine;
static int64_t now;
static int commits_left; /* negative = unlimited */

#define CALL(op, result, ...) \
  assert_int_equal(engine_call(engine, OP_##op, FF_WITH(op, __VA_ARGS__), result, NULL), FF_OK)

static int64_t read_clock(void *user) {
  (void)user;
  return now;
}

static enum ff_rc limit_commits(void *user, struct ff_error *error) {
  (void)user;
  if (!commits_left) return error_set(error, FF_CODE_resource_exhausted, "the shard is full");
  commits_left--;
  return FF_OK;
}

static void advance(int64_t ms) {
  now += ms;
  while (engine_step(engine, now)) {
  }
}

static struct ff_apply_commands_result claim(void) {
  struct ff_apply_commands_result result;
  struct ff_str task = TEXT_LIT("order");
  CALL(apply_commands, &result, .max = 1, .lane_ids = {&task, 1}, .worker_id = TEXT_LIT("w"),
       .worker_instance_id = TEXT_LIT("w"), .lease_ttl_ms = HOUR_MS);
  return result;
}

static void suspend_new_run(bool listens) {
  struct ff_pair subject = {TEXT_LIT(FF_SUBJECT_TAG), TEXT_LIT("ann")};
  struct ff_submit_result submitted;
  struct ff_apply_commands_result applied;
  CALL(submit, &submitted, .execution_kind = TEXT_LIT("order"), .tags = {&subject, 1});
  struct ff_apply_commands_result claimed = claim();
  assert_int_equal(claimed.runs.count, 1);
  struct ff_command commands[] = {{.type = FF_command_type_wait,
                                   .name = TEXT_LIT("timer"),
                                   .has_duration_ms = true,
                                   .duration_ms = TIMER_MS},
                                  {.type = FF_command_type_suspend}};
  struct ff_command_options options[2] = {{.event = TEXT_LIT("closed")}};
  commands[0].handle = commands[1].handle = claimed.runs.items[0].task.handle;
  CALL(apply_commands, &applied, .commands = {commands, 2}, .options = {options, listens ? 2 : 0});
  assert_int_equal(applied.results.items[1].error.rc, FF_OK);
  ff_clear(&applied);
  ff_clear(&claimed);
}

static int count_resumed_with_event(bool listens) {
  for (int count = 0;; count++) {
    struct ff_apply_commands_result claimed = claim();
    const struct ff_invocation *run = claimed.runs.count ? claimed.runs.items : NULL;
    if (run && listens)
      assert_int_equal(run->history.steps.items[0].state, FF_history_state_completed);
    else if (run) assert_true(run->cancel_requested.len);
    bool is_done = !run;
    ff_clear(&claimed);
    if (is_done) return count;
  }
}

static void open_with_suspended_runs(bool listens) {
  static const struct store_faults faults = {.before_apply = limit_commits};
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .manual = true, .faults = &faults};
  struct ff_str event = TEXT_LIT("closed");
  struct ff_task_definition task = {.name = TEXT_LIT("order")};
  struct ff_task_options cancels = {.cancel_on = {&event, !listens}};
  struct ff_register_tasks_result registered;
  now = START;
  commits_left = -1;
  options.open.dev_mode = true;
  options.open.clock_ms = options.boot_ms = read_clock; /* both, so that it counts as real time */
  assert_int_equal(engine_open(ff_text("memory:timers?shards=3"), &options, &engine, NULL), FF_OK);
  advance(0);
  CALL(register_tasks, &registered, .worker_instance_id = TEXT_LIT("w"), .liveness_ttl_ms = HOUR_MS,
       .tasks = {&task, 1}, .options = {&cancels, 1});
  ff_clear(&registered);
  for (int i = 0; i < SHARDS; i++) suspend_new_run(listens);
  advance(1);
}

static void publish_without_copies(const char *name) {
  struct ff_publish_event_result published;
  commits_left = 1;
  CALL(publish_event, &published, .name = ff_text(name), .subject = TEXT_LIT("ann"));
  commits_left = -1;
}

static void check_timers_wait(bool listens) {
  open_with_suspended_runs(listens);
  publish_without_copies("closed");
  advance(TIMER_MS);
  assert_int_equal(count_resumed_with_event(listens), 1);
  advance(1000);
  assert_int_equal(count_resumed_with_event(listens), SHARDS - 1);
  engine_close(engine);
}

static void a_timeout_waits_for_the_event(void **state) {
  (void)state;
  check_timers_wait(true);
}

static void a_sleep_waits_for_the_cancellation(void **state) {
  (void)state;
  check_timers_wait(false);
}

static void a_busy_subject_does_not_starve_timers(void **state) {
  size_t resumed = 0;
  (void)state;
  setenv("FF_PUBLISHED_EVENTS_INTERVAL_S", "0", 1); /* deliveries would take every step */
  open_with_suspended_runs(true);
  unsetenv("FF_PUBLISHED_EVENTS_INTERVAL_S");
  for (int i = 0; i < 300 && resumed < SHARDS; i++) {
    now += 20;
    publish_without_copies("viewed");
    (void)engine_step(engine, now);
    struct ff_apply_commands_result claimed = claim();
    resumed += claimed.runs.count;
    ff_clear(&claimed);
  }
  assert_int_equal(resumed, SHARDS);
  engine_close(engine);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_timeout_waits_for_the_event),
                                     cmocka_unit_test(a_sleep_waits_for_the_cancellation),
                                     cmocka_unit_test(a_busy_subject_does_not_starve_timers)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
