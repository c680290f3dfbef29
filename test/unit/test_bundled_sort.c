/*
 * The stable sort that replaces qsort on macOS and Windows.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/os/bundled/sort.h"

enum { MOST_ITEMS = 300 };

struct item {
  int key, position;
};

static int compare_keys(const void *a, const void *b) {
  return ((const struct item *)a)->key - ((const struct item *)b)->key;
}

static void test_equal_items_keep_their_order(void **state) {
  struct item items[MOST_ITEMS];
  (void)state;
  for (int count = 0; count <= MOST_ITEMS; count++) {
    for (int i = 0; i < count; i++) items[i] = (struct item){(i * i * 31 + count) % 11, i};
    os_stable_sort(items, (size_t)count, sizeof *items, compare_keys);
    for (int i = 1; i < count; i++) {
      const struct item *a = &items[i - 1], *b = &items[i];
      assert_int_equal(b->key, (b->position * b->position * 31 + count) % 11);
      assert_true(a->key < b->key || (a->key == b->key && a->position < b->position));
    }
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_equal_items_keep_their_order)};
  return cmocka_run_group_tests_name("bundled_sort", tests, NULL, NULL);
}
