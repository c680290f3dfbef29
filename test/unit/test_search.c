/*
 * The search index next to a SQLite file. It includes inputs and results on request, but never secret ones. It resumes
 * when the store is reopened, and is rebuilt if it was deleted.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "base/park.h"
#include "flowfabric/flowfabric.h"
#include "test/lib/sqlite_fixture.h"

static struct fixture fixture; /* its directory */
static char url[256], index_path[256];
static struct ff_engine *engine;
static struct ff_error error;

static void open_with(const char *setting) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  setenv("FF_SEARCH", setting, 1);
  assert_int_equal(ff_open(url, &options, &engine, &error), FF_OK);
}

static int setup(void **state) {
  (void)state;
  fixture_init(&fixture);
  snprintf(url, sizeof url, "sqlite:%s", fixture.path);
  snprintf(index_path, sizeof index_path, "%s.search", fixture.path);
  return 0;
}

static int teardown(void **state) {
  (void)state;
  ff_close(engine);
  engine = NULL;
  unsetenv("FF_SEARCH");
  fixture_fini(&fixture);
  return 0;
}

static void submit(const char *payload, const char *tag) {
  struct ff_pair tags[] = {{ff_text(tag), ff_text("yes")}};
  assert_int_equal(
      ff_submit(engine,
                FF_WITH(submit, .lane_id = ff_text("a"), .execution_kind = ff_text("mail"),
                        .input_payload = {payload, strlen(payload)}, .tags = {tags, 1}),
                NULL, &error),
      FF_OK);
}

static void complete_one(const char *result) {
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_claim_task_result task;
  struct ff_str lanes[] = {ff_text("a")};
  claim.lane_ids = (struct ff_strs){lanes, 1};
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 60000;
  assert_int_equal(ff_claim_task(engine, &claim, &task, &error), FF_OK);
  assert_int_equal(ff_complete(engine,
                               FF_WITH(complete, .handle = task.task.handle,
                                       .result_payload = {result, strlen(result)}),
                               NULL, &error),
                   FF_OK);
  ff_clear(&task);
}

static size_t count_found(const char *words) {
  struct ff_search_args args = FF_ARGS(search);
  struct ff_search_result found;
  args.words = ff_text(words);
  assert_int_equal(ff_search(engine, &args, &found, &error), FF_OK);
  assert_int_equal(found.behind_ms, 0);
  size_t count = found.executions.count;
  ff_clear(&found);
  return count;
}

static void looks_through_payloads(void **state) {
  (void)state;
  char large[2000];
  memset(large, 'x', sizeof large);
  snprintf(large + 1900, 100, " behind much else");
  open_with("payloads");
  submit("{\"animal\":\"Einhorn \xf0\x9f\xa6\x84\",\"street\":\"GRO\xc3\x9f\"}", "app.a");
  submit(large, "app.a");
  submit("nobody finds the word hush", "ff.secret");
  complete_one("{\"sent\":\"by pigeon\"}");
  assert_int_equal(count_found("einhorn"), 1);
  assert_int_equal(count_found("gro\xc3\x9f"), 1);
  assert_int_equal(count_found("behind much"), 1);
  assert_int_equal(count_found("pigeon"), 1);
  assert_int_equal(count_found("hush"), 0);
  assert_int_equal(count_found("mail"), 3);
}

static void survives_its_file(void **state) {
  (void)state;
  open_with("payloads");
  submit("wombat", "app.a");
  assert_int_equal(count_found("wombat"), 1);
  ff_close(engine);
  open_with("payloads");
  assert_int_equal(access(index_path, F_OK), 0);
  submit("wombat", "app.a");
  assert_int_equal(count_found("wombat"), 2);
  ff_close(engine);
  assert_int_equal(unlink(index_path), 0);
  open_with("payloads");
  assert_int_equal(count_found("wombat"), 2);
  ff_close(engine);
  FILE *file = fopen(index_path, "w");
  fputs("this is no index, however long one looks at it; nor was it ever one", file);
  fclose(file);
  open_with("payloads");
  assert_int_equal(count_found("wombat"), 2);
  ff_close(engine);
  char line[16];
  file = fopen(index_path, "r"); /* regardless of its owner */
  assert_non_null(fgets(line, sizeof line, file));
  assert_memory_equal(line, "this is no", 10);
  fclose(file);
  assert_int_equal(unlink(index_path), 0);
  open_with("tags");
  assert_int_equal(count_found("wombat"), 0);
  assert_int_equal(count_found("mail"), 2);
}

static void may_be_off(void **state) {
  (void)state;
  struct ff_search_args args = FF_ARGS(search);
  struct ff_search_result found;
  open_with("off");
  args.words = ff_text("x");
  assert_int_not_equal(ff_search(engine, &args, &found, &error), FF_OK);
  assert_int_equal(error.code, FF_CODE_unavailable);
  assert_int_not_equal(access(index_path, F_OK), 0);
}

static void done(void *user, enum ff_rc rc, struct ff_search_result *found,
                 const struct ff_error *e) {
  (void)e;
  park_wake(user, rc == FF_OK && found->executions.count == 1 ? 1 : 2);
}

static void answers_later(void **state) {
  (void)state;
  struct ff_search_args args = FF_ARGS(search);
  struct park over = {0};
  open_with("tags");
  submit("x", "app.later");
  args.words = ff_text("later");
  assert_int_equal(ff_search_async(engine, &args, done, &over, &error), FF_OK);
  assert_int_equal(park_wait(&over, 20000000), 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(looks_through_payloads, setup, teardown),
      cmocka_unit_test_setup_teardown(survives_its_file, setup, teardown),
      cmocka_unit_test_setup_teardown(may_be_off, setup, teardown),
      cmocka_unit_test_setup_teardown(answers_later, setup, teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
