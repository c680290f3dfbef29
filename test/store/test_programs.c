/*
 * Every shared store lists the programs that are connected to it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "flowfabric/flowfabric.h"
#include "record/record.h"
#include "test/lib/stores.h"

static struct ff_error error;

static void assert_fine(enum ff_rc rc) {
  if (rc != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail);
}

static void count(void *user, const struct ff_program *p) {
  *(uint32_t *)user += p->connections;
  assert_string_equal(p->version, ff_version());
  assert_int_equal(p->format, RECORD_FORMAT);
  assert_true(p->stays);
}

static void programs_are_listed(void **state) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  int status = 0;
  (void)state;
  options.dev_mode = true;
  for (size_t i = 0; i < TEST_STORES; i++) {
    char url[640];
    struct ff_engine *engine;
    uint32_t before = 0, connections = 0;
    if (!test_store_available(i, &status)) continue;
    test_store_place(i, "programs", "", url, sizeof url);
    if (test_store_is_server(i)) assert_fine(ff_programs(url, count, &before, &error));
    assert_int_equal(before, 0);
    assert_fine(ff_open(url, &options, &engine, &error));
    assert_fine(ff_programs(url, count, &connections, &error));
    assert_int_equal(connections > 0, test_store_is_server(i));
    ff_close(engine);
    test_store_remove(i, "programs");
  }
}

static void a_server_does_not_tell(void **state) {
  (void)state;
  assert_int_equal(ff_programs("http://127.0.0.1:1", count, NULL, &error), FF_CONFIG);
  assert_int_equal(ff_programs("", count, NULL, &error), FF_CONFIG);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(programs_are_listed),
      cmocka_unit_test(a_server_does_not_tell),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
