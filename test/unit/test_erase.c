/*
 * An erasure that stops at any store call is finished by another engine, whose search index then
 * lacks the run too (ES-6).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/search/search.h"
#include "test/lib/script.h"

#define MARKER "privateword"
#define NOW INT64_C(1700000000000)

static int calls_left = -1; /* until the erasing engine loses its store; -1 = never */

static int64_t read_clock(void *user) {
  (void)user;
  return NOW;
}

static enum ff_rc count_down(void *user, struct ff_error *error) {
  (void)user;
  if (!calls_left) return error_set(error, FF_CODE_transport, "the process has crashed");
  calls_left -= calls_left > 0;
  return FF_OK;
}

static struct engine *open_engine(void) {
  static const struct store_faults faults = {.before_fetch = count_down,
                                             .before_apply = count_down};
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT, .manual = true, .faults = &faults};
  struct engine *e = NULL;
  options.open.clock_ms = read_clock;
  options.open.dev_mode = true;
  assert_int_equal(engine_open(ff_text("memory:erase"), &options, &e, NULL), FF_OK);
  return e;
}

static enum ff_rc call(struct engine *e, enum op_id op, const void *args) {
  struct ff_error error = {0};
  void *result = heap_zalloc(op_infos[op].result_size);
  enum ff_rc rc = engine_call(e, op, args, result, &error);
  ff_clear(result);
  free(result);
  return rc;
}

static void run_retention(struct engine *e) {
  const void *args = FF_WITH(run_scanner, .name = TEXT_LIT("retention_trimmer"));
  assert_int_equal(call(e, OP_run_scanner, args), FF_OK);
  while (engine_step(e, NOW)) {
  }
}

static bool store_has(struct engine *e, const char *text) {
  struct buffer dump;
  buffer_init(&dump);
  buffer_append_char(&dump, '\n');
  engine_dump(e, &dump);
  bool found = strstr(dump.ptr, text) != NULL;
  buffer_fini(&dump);
  return found;
}

/* Unlike the operation `search`, this doesn't check its hits against the store. */
static bool index_has_marker(struct search_follower *follower) {
  struct search_hit hit;
  uint32_t count = 0;
  for (bool more = true; more;) assert_int_equal(follower_step(follower, &more, NULL), FF_OK);
  assert_int_equal(search_find(follower->file, &(struct search_query){TEXT_LIT(MARKER)}, INT64_MAX,
                               1, &hit, &count, NULL),
                   FF_OK);
  return count > 0;
}

#define RUN_ID TEXT_LIT("{fp:7}:0197a2b0-0000-7000-8000-000000000001")

static void create_finished_run(struct engine *e) {
  struct ff_pair tag = {TEXT_LIT("app.customer"), TEXT_LIT(MARKER)};
  const void *create = FF_WITH(create_execution, .execution_id = RUN_ID, .lane_id = TEXT_LIT("l"),
                               .idempotency_key = TEXT_LIT(MARKER), .tags = {&tag, 1});
  const void *cancel = FF_WITH(cancel_execution, .execution_id = RUN_ID, .reason = TEXT_LIT(MARKER),
                               .source = TEXT_LIT("operator_override"));
  assert_int_equal(call(e, OP_create_execution, create), FF_OK);
  assert_int_equal(call(e, OP_cancel_execution, cancel), FF_OK);
}

static void publish(struct engine *e) {
  const void *args = FF_WITH(publish_event, .name = TEXT_LIT("left"), .subject = TEXT_LIT(MARKER));
  assert_int_equal(call(e, OP_publish_event, args), FF_OK);
}

static void crash_at_every_call(void (*write)(struct engine *), enum op_id op, const void *args) {
  int resumed = 0;
  bool has_returned = false;
  for (int allowed = 0; !has_returned; allowed++) {
    struct engine *survivor = open_engine();
    struct engine *victim = open_engine();
    struct search_follower follower;
    write(victim);
    assert_int_equal(follower_open(&follower, survivor, "", false, NULL), FF_OK);
    assert_true(store_has(survivor, MARKER));
    assert_int_equal(index_has_marker(&follower), op == OP_erase_run);
    calls_left = allowed;
    has_returned = call(victim, op, args) == FF_OK;
    engine_close(victim);
    calls_left = -1;
    resumed += store_has(survivor, "\nerasure ");
    run_retention(survivor);
    assert_int_equal(store_has(survivor, MARKER), !resumed);
    assert_int_equal(index_has_marker(&follower), !resumed && op == OP_erase_run);
    assert_false(store_has(survivor, "\nerasure "));
    follower_close(&follower);
    engine_close(survivor);
  }
  assert_true(resumed > 3);
}

static void erasing_a_run_resumes(void **state) {
  (void)state;
  crash_at_every_call(create_finished_run, OP_erase_run,
                      FF_WITH(erase_run, .execution_id = RUN_ID));
}

static void erasing_a_subject_resumes(void **state) {
  (void)state;
  crash_at_every_call(publish, OP_erase_subject,
                      FF_WITH(erase_subject, .subject = TEXT_LIT(MARKER)));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(erasing_a_run_resumes),
                                     cmocka_unit_test(erasing_a_subject_resumes)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
