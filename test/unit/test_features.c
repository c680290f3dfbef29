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
  assert_false(feature_is_enabled(FEATURE_next, RECORD_FORMAT - 1));
  assert_true(feature_is_enabled(FEATURE_next, RECORD_FORMAT));
  assert_true(feature_is_enabled(FEATURE_next, 0)); /* SQLite */
}

static void every_feature_has_a_format_that_a_store_can_lack(void **state) {
  (void)state;
  for (enum format_feature feature = 0; feature < FORMAT_FEATURE_COUNT; feature++) {
    assert_false(feature_is_enabled(feature, RECORD_OLDEST));
    assert_true(feature_is_enabled(feature, RECORD_FORMAT - (feature != FEATURE_next)));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_feature_waits_for_its_own_format),
      cmocka_unit_test(every_feature_has_a_format_that_a_store_can_lack),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
