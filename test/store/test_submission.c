/*
 * What SQL hands in becomes executions (doc/reference/stores.md), on every store: a deployment moves with what is
 * still on its way.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "flowfabric/flowfabric.h"
#include "op/values/values.h"
#include "store/calls.h"
#include "test/lib/stores.h"

#define LABEL "submission"

static struct ff_error error;
static int64_t clock_at = 1800000000000;
static uint32_t warnings;

static void assert_fine(enum ff_rc rc) {
  if (rc != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail);
}

static int64_t clock_now(void *user) {
  (void)user;
  return clock_at;
}
static void count(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)message;
  warnings += level == FF_LOG_WARN;
}

static struct engine *engine_at(const char *url) {
  struct engine_options options = {.open = {.size = sizeof options.open,
                                            .dev_mode = true,
                                            .log = count,
                                            .clock_ms = clock_now,
                                            .seed = 7},
                                   .manual = true};
  struct engine *engine;
  assert_fine(engine_open(ff_text(url), &options, &engine, &error));
  return engine;
}

static struct submission row(uint8_t number, const char *arguments) {
  struct submission s = {.partition = number,
                         .execution_id = {{number, 1}},
                         .head.version = 1,
                         .submitted_at = clock_at,
                         .arguments = ff_text(arguments),
                         .payload = {"hi", 2},
                         .due_at = clock_at};
  return s;
}

/* As the function `submit` of PostgreSQL would. */
static void hand_in(struct store *store, const struct submission *s) {
  struct store_session *writer;
  struct arena arena;
  int64_t now;
  struct record_write write = {
      .kind = RECORD_INSERT, .record_kind = RECORD_KIND_submission, .record = s};
  struct store_group group = {
      .changes.writes = &write, .changes.write_count = 1, .changes.valid_until = INT64_MAX};
  struct record_get get = {.kind = RECORD_KIND_submission, .key = s};
  arena_init(&arena);
  assert_fine(store_session_open(store, STORE_WRITER, &writer, &error));
  assert_fine(store_fetch(writer, &arena, &get, 1, NULL, 0, &now, &error));
  assert_fine(store_apply(writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
  store_session_close(writer);
  arena_fini(&arena);
}

/* Is it still there? With `problem` also: why. */
static bool waits(struct engine *engine, uint8_t number, const char *problem) {
  struct store_session *reader;
  struct arena arena;
  int64_t now;
  struct submission key = row(number, "");
  struct record_get get = {.kind = RECORD_KIND_submission, .key = &key};
  arena_init(&arena);
  assert_fine(store_session_open(engine_store(engine), STORE_READER, &reader, &error));
  assert_fine(store_fetch(reader, &arena, &get, 1, NULL, 0, &now, &error));
  const struct submission *found = get.record;
  if (found && problem) {
    if (!found->problem.ptr || !strstr(found->problem.ptr, problem))
      fail_msg("wanted ~ %s, got %.*s", problem, (int)found->problem.len, found->problem.ptr);
  }
  store_session_close(reader);
  arena_fini(&arena);
  return found != NULL;
}

static void call(struct engine *engine, enum op_id op, const void *args, void *result) {
  error = (struct ff_error){.retry_after_ms = -1};
  assert_fine(engine_call(engine, op, args, result, &error));
}

static uint64_t scan(struct engine *engine) {
  struct ff_run_scanner_result result;
  call(engine, OP_run_scanner, FF_WITH(run_scanner, .name = ff_text("submissions")), &result);
  assert_int_equal(result.errors, 0);
  return result.processed;
}

static void set_lane(struct engine *engine, const char *lane, const char *state) {
  struct ff_set_lane_state_result result;
  call(engine, OP_set_lane_state,
       FF_WITH(set_lane_state, .lane_id = ff_text(lane), .state = ff_text(state)), &result);
  values_free(result.memory);
}

static void assert_execution(struct engine *engine, const char *id) {
  struct ff_read_execution_context_result context;
  call(engine, OP_read_execution_context,
       FF_WITH(read_execution_context, .execution_id = ff_text(id)), &context);
  assert_int_equal(context.input_payload.len, 2);
  assert_memory_equal(context.input_payload.ptr, "hi", 2);
  assert_true(text_equal_c(context.execution_kind, "mail"));
  values_free(context.memory);
}

/* How `ff doctor` puts it. */
static void assert_doctor(struct engine *engine, const char *status, const char *detail) {
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result found;
  call(engine, OP_doctor, &args, &found);
  const struct ff_check *check = &found.checks.items[12];
  assert_true(text_equal_c(check->name, "submissions"));
  if (strcmp(ff_word(FF_WORD_check_status, check->status), status) != 0 ||
      !strstr(check->detail.ptr, detail))
    fail_msg("%.*s", (int)check->detail.len, check->detail.ptr);
  values_free(found.memory);
}

static void rows_become_executions(void **state) {
  const size_t *store = *state;
  char url[640];
  struct store *keeper = NULL;
  struct store_options visitor = {.dev_mode = true, .visitor = true, .clock_ms = clock_now};
  test_store_place(*store, LABEL, "", url, sizeof url);
  if (strncmp(url, "memory:", 7) == 0)
    assert_fine(store_open(ff_text(url), &visitor, &keeper, &error));
  struct engine *engine = engine_at(url);
  struct ff_register_lane_result lane;
  call(engine, OP_register_lane, FF_WITH(register_lane, .lane_id = ff_text("closed")), &lane);
  values_free(lane.memory);
  set_lane(engine, "closed", "disabled");
  engine_close(engine);

  struct store *hand;
  assert_fine(store_open(ff_text(url), &visitor, &hand, &error));
  struct submission rows[] = {
      row(1, "{\"lane_id\":\"post\",\"execution_kind\":\"mail\",\"tags\":{\"order\":\"7\"}}"),
      row(2, "{\"lane_id\":"), row(3, "{\"lane_id\":\"\",\"execution_kind\":\"mail\"}"),
      row(4, "{\"lane_id\":\"closed\",\"execution_kind\":\"mail\"}")};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) hand_in(hand, &rows[i]);
  store_close(hand);

  engine = engine_at(url);
  warnings = 0;
  assert_int_equal(scan(engine), 4);
  assert_int_equal(warnings, 3);
  assert_false(waits(engine, 1, NULL));
  assert_execution(engine, "{fp:1}:01010000-0000-0000-0000-000000000000");
  assert_true(waits(engine, 2, "invalid_input: arguments: "));
  assert_true(waits(engine, 3, "lane_id: "));
  assert_true(waits(engine, 4, "lane_not_accepting"));

  assert_doctor(engine, "warn", "could not become runs: 3, for example {fp:2}:");

  /* What can never be is not tried again; a lane is asked again, and that is not said twice. */
  assert_int_equal(scan(engine), 0);
  clock_at += 11000;
  assert_int_equal(scan(engine), 1);
  assert_int_equal(warnings, 3);
  set_lane(engine, "closed", "active");
  clock_at += 11000;
  assert_int_equal(scan(engine), 1);
  assert_false(waits(engine, 4, NULL));
  assert_execution(engine, "{fp:4}:04010000-0000-0000-0000-000000000000");
  engine_close(engine);

  /* The same once more, as by an engine that died between two commits: there is one execution. */
  assert_fine(store_open(ff_text(url), &visitor, &hand, &error));
  hand_in(hand, &rows[0]);
  store_close(hand);
  engine = engine_at(url);
  assert_int_equal(scan(engine), 1);
  assert_false(waits(engine, 1, NULL));
  engine_close(engine);
  store_close(keeper);
  test_store_remove(*store, LABEL);
}

int main(void) {
  int status = 0;
  for (size_t i = 0; i < TEST_STORES; i++) {
    if (!test_store_available(i, &status)) continue;
    const struct CMUnitTest tests[] = {cmocka_unit_test_prestate(rows_become_executions, &i)};
    print_message("%s\n", test_store(i));
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (failed) return failed;
  }
  return status;
}
