/*
 * Engines with different retention settings share one store.
 */
#include "engine/common/due.h"
#include "test/lib/engine_calls.h"
#include "test/lib/stores.h"

#include <stdlib.h>

#define LABEL "retention"
#define DAY_MS INT64_C(86400000)
#define OWN_RETENTION "{\"stream_policy\":{\"retention_ttl_ms\":8640000000}}"

enum { UNFINISHED = 300 }; /* more than a page */

static _Atomic int64_t now = 1800000000000;
static char url[512];

static struct engine *open_with(int64_t retention_ms) {
  struct engine_options options = options_with_clock(&now);
  options.open.retention_ms = retention_ms;
  return must_open(url, &options);
}

static struct ff_id finish_run(struct engine *e, const char *policy) {
  struct test_run run = start_run(e, policy);
  complete_run(e, &run);
  return run.id;
}

static bool is_stored(struct engine *e, const struct ff_id *id) {
  struct ff_describe_execution_args args = {.size = sizeof args, .execution_id = ff_text(id->text)};
  struct ff_describe_execution_result result;
  must_call(e, OP_describe_execution, &args, &result);
  bool stored = result.outcome != FF_outcome_none;
  ff_clear(&result);
  return stored;
}

static uint32_t trim(struct engine *e) {
  struct ff_run_scanner_args args = {.size = sizeof args, .name = TEXT_LIT("retention_trimmer")};
  struct ff_run_scanner_result result;
  must_call(e, OP_run_scanner, &args, &result);
  assert_int_equal(result.errors, 0);
  return result.processed;
}

static void assert_survives(const struct ff_id *id, int64_t retention_ms) {
  struct engine *e = open_with(retention_ms);
  (void)trim(e);
  assert_true(is_stored(e, id));
  engine_close(e);
}

static void submit_unfinished(struct engine *e) {
  struct ff_submit_args args = {.size = sizeof args, .lane_id = TEXT_LIT("unserved")};
  static atomic_int submitted;
  submitted = 0;
  for (int i = 0; i < UNFINISHED; i++) must_start(e, OP_submit, &args, &submitted);
  AWAIT(submitted == UNFINISHED)
  now++;
}

static bool is_stored_later(struct engine *e, const struct ff_id *id) {
  now += 100;
  duties_wake(e);
  return is_stored(e, id);
}

static void set_retention(struct engine *e, const char *value) {
  struct ff_set_config_args args = {sizeof args, TEXT_LIT("FF_RETENTION_MS"), ff_text(value),
                                    false};
  struct ff_set_config_result result;
  must_call(e, OP_set_config, &args, &result);
  ff_clear(&result);
}

static void only_set_config_shortens_retention(void **state) {
  struct engine *e = open_with(90 * DAY_MS);
  (void)state;
  submit_unfinished(e);
  struct ff_id old = finish_run(e, NULL), own = finish_run(e, OWN_RETENTION);
  engine_close(e);
  now += 40 * DAY_MS;
  e = open_with(0);
  struct ff_id recent = finish_run(e, NULL);
  engine_close(e);
  now += 2 * DAY_MS;
  assert_survives(&recent, 0);
  assert_survives(&old, DAY_MS);
  setenv("FF_RETENTION_MS", "1000", 1);
  assert_survives(&old, 0);
  unsetenv("FF_RETENTION_MS");

  e = open_with(0);
  set_retention(e, "2592000000"); /* 30 days */
  (void)trim(e);
  assert_false(is_stored(e, &old));
  assert_true(is_stored(e, &recent));
  set_retention(e, "86400000");
  AWAIT(!is_stored_later(e, &recent))
  assert_true(is_stored(e, &own));
  set_retention(e, "default");
  engine_close(e);
}

static void a_process_without_scanners_saves_only_a_longer_retention(void **state) {
  struct engine_options options = options_with_clock(&now);
  (void)state;
  options.open.no_scanners = true;
  options.open.retention_ms = 1000;
  struct engine *e = must_open(url, &options);
  struct ff_id id = finish_run(e, NULL);
  engine_close(e);
  now += DAY_MS / 2;
  assert_survives(&id, 0);

  options.open.retention_ms = 30 * DAY_MS;
  engine_close(must_open(url, &options));
  now += 20 * DAY_MS;
  assert_survives(&id, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(only_set_config_shortens_retention),
      cmocka_unit_test(a_process_without_scanners_saves_only_a_longer_retention)};
  int status = 0;
  for (size_t i = 1; i < TEST_STORES; i++) { /* a memory store doesn't outlive its engine */
    if (!test_store_available(i, &status)) continue;
    test_store_place(i, LABEL, "", url, sizeof url);
    if (cmocka_run_group_tests_name(test_store(i), tests, NULL, NULL)) return 1;
    test_store_remove(i, LABEL);
  }
  return status;
}
