/*
 * When a batch waits for more calls (engine/executor/linger.h). The times are made up, so nothing here sleeps.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/executor/linger.h"

enum { NOW_US = 10000000, DISTANT_US = 20000 };

static struct batch_linger *commit(struct batch_linger *l, int64_t took_us, uint32_t answered,
                                   uint32_t queued) {
  linger_note_commit(l, NOW_US - took_us, NOW_US, answered, queued);
  return l;
}

static void the_wait_ends_with_the_last_caller_or_after_half_a_commit(void **state) {
  (void)state;
  const struct batch_linger *l = commit(&(struct batch_linger){0}, DISTANT_US, 3, 2);
  assert_int_equal(linger_remaining_us(l, NOW_US, 4), DISTANT_US / 2);
  assert_int_equal(linger_remaining_us(l, NOW_US, 5), 0);
  assert_int_equal(linger_remaining_us(l, NOW_US + DISTANT_US / 2 + 1, 4), 0);
  assert_int_equal(linger_remaining_us(commit(&(struct batch_linger){0}, 5000000, 3, 2), NOW_US, 4),
                   20000);
}

static void a_single_caller_and_a_large_batch_never_wait(void **state) {
  (void)state;
  struct batch_linger l = {0};
  assert_int_equal(linger_remaining_us(commit(&l, DISTANT_US, 1, 0), NOW_US, 1), 0);
  assert_int_equal(linger_remaining_us(commit(&l, DISTANT_US, 100, 0), NOW_US, 8), 0);
  assert_int_equal(linger_remaining_us(&l, NOW_US, 7), DISTANT_US / 2);
}

static void one_slow_commit_does_not_make_a_store_distant(void **state) {
  (void)state;
  struct batch_linger l = {0};
  assert_int_equal(linger_remaining_us(commit(&l, 1000, 3, 2), NOW_US, 2), 0);
  assert_int_equal(linger_remaining_us(commit(&l, 1000000, 3, 2), NOW_US, 2), 0);
}

static unsigned count_waits(struct batch_linger *l, int64_t *now_us, uint32_t arrivals) {
  unsigned waits = 0;
  for (int i = 0; i < 320; i++) {
    *now_us += DISTANT_US;
    linger_note_commit(l, *now_us - DISTANT_US, *now_us, 2, 2);
    if (!linger_remaining_us(l, *now_us, 2)) continue;
    linger_note_arrivals(l, arrivals);
    waits++;
  }
  return waits;
}

static void waits_become_rare_while_no_call_arrives(void **state) {
  (void)state;
  struct batch_linger l = {0};
  int64_t now_us = NOW_US;
  assert_in_range(count_waits(&l, &now_us, 0), 10, 16);
  assert_in_range(count_waits(&l, &now_us, 1), 320 - 32, 320);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_wait_ends_with_the_last_caller_or_after_half_a_commit),
      cmocka_unit_test(a_single_caller_and_a_large_batch_never_wait),
      cmocka_unit_test(one_slow_commit_does_not_make_a_store_distant),
      cmocka_unit_test(waits_become_rare_while_no_call_arrives),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
