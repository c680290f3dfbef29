/*
 * The table of features, as the next release will have it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define FF_TEST_NEXT 1 /* this file uses only inline functions, so the library needn't match */
#include "record/features.h"

static void a_feature_waits_for_its_own_format(void **state) {
  (void)state;
  assert_false(feature_is_enabled(FEATURE_events, 7, false));
  assert_true(feature_is_enabled(FEATURE_events, 8, false));
  assert_false(feature_is_enabled(FEATURE_next, 8, false));
  assert_true(feature_is_enabled(FEATURE_next, RECORD_FORMAT, false));
  assert_true(feature_is_enabled(FEATURE_next, 0, false)); /* SQLite */
}

static void no_feature_needs_a_format_that_does_not_exist(void **state) {
  (void)state;
  for (enum format_feature feature = 0; feature < FEATURE_next; feature++)
    assert_true(feature_is_enabled(feature, RECORD_FORMAT - RECORD_NEXT, false));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_feature_waits_for_its_own_format),
      cmocka_unit_test(no_feature_needs_a_format_that_does_not_exist),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
