/*
 * Named limits: which names are valid, and window counts compared with a full list of starts.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "op/limit/window.h"
#include "op/values/place.h"

static struct arena arena;

static int setup(void **state) {
  (void)state;
  arena_init(&arena);
  return 0;
}

static int teardown(void **state) {
  (void)state;
  arena_fini(&arena);
  return 0;
}

/* ---- places ---- */

static struct ff_str place(const char *a, const char *b, const char *share) {
  struct ff_str limits[] = {ff_text(a), ff_text(b)}, out;
  struct ff_error e;
  size_t count = (a != NULL) + (b != NULL);
  assert_int_equal(place_make((struct ff_strs){limits, count}, ff_text(share), &arena, &out, &e),
                   FF_OK);
  return out;
}

static void test_order(void **state) {
  (void)state;
  assert_true(text_equal_c(place("tenant:acme", "openai", "s"), "tenant openai /s tenant:acme"));
  assert_true(text_equal_c(place("tenant:a", "tenant:b", NULL), "tenant tenant:a tenant:b"));
  assert_true(text_equal_c(place("x", "x", NULL), "x"));
  assert_false(text_present(place(NULL, NULL, NULL)));
  struct ff_strs named = place_limits(place("tenant:acme", "openai", "s"), &arena);
  assert_int_equal(named.count, 2);
  assert_true(text_equal_c(named.items[0], "openai"));
  assert_true(text_equal_c(named.items[1], "tenant:acme"));
  assert_true(text_equal_c(place_share(place("a", NULL, "s")), "s"));
}

static void test_children(void **state) {
  (void)state;
  struct ff_str parent = place("tenant:acme", NULL, NULL);
  assert_true(text_equal_c(place_of_child(place("tenant:acme", "x", NULL), parent, &arena),
                           "^tenant x ^tenant:acme"));
  assert_true(text_equal_c(place_of_child(place("tenant:other", NULL, NULL), parent, &arena),
                           "^tenant tenant:other"));
}

static void test_bad_names(void **state) {
  static const char *const bad[] = {"",   ":",  "a b",   "a:",     "a:b c",   "a:*",
                                    "/a", "^a", "a\x01", "a:\xff", "\xc3\xa4"};
  struct ff_error e;
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    assert_int_not_equal(limit_name_check(ff_text(bad[i]), "limits", false, &e), FF_OK);
    assert_string_equal(e.field, "limits");
  }
  assert_int_equal(limit_name_check(ff_text("a:*"), "limit", true, &e), FF_OK);
  assert_int_equal(limit_name_check(ff_text("a:M\xc3\xbcller"), "limits", false, &e), FF_OK);
}

/* ---- windows ---- */

static uint64_t state_of = 42;
static uint64_t dice(uint64_t bound) {
  state_of += 0x9e3779b97f4a7c15u;
  return hash_mix64(state_of) % bound;
}

enum { STARTS = 600 };

/* No window ever contains more than `max` starts, and no wait is too long by more than 1/32 of the window. */
static void try_window(int64_t length_ms, uint32_t max) {
  int64_t starts[STARTS], now = (int64_t)dice(1000000000);
  char text[64];
  struct ff_str per;
  struct ff_error e;
  struct ff_bytes kept = {NULL, 0};
  uint32_t count = 0;
  snprintf(text, sizeof text, "%llds=%u", (long long)(length_ms / 1000), max);
  assert_int_equal(windows_parse(ff_text(text), "per", &arena, &per, &e), FF_OK);
  while (count < STARTS) {
    now += (int64_t)dice((uint64_t)(2 * length_ms / max) + 1);
    int64_t free_at = windows_free_at(per, kept, now, 0);
    if (free_at) {
      assert_true(count >= max && free_at > now);
      assert_true(free_at <= starts[count - max] + length_ms + 2 * (length_ms / 32 + 1));
      assert_int_equal(windows_free_at(per, kept, free_at, 0), 0);
      continue;
    }
    if (count >= max) assert_true(now - starts[count - max] >= length_ms);
    starts[count++] = now;
    kept = windows_add(per, kept, now, &arena);
  }
}

static void test_windows(void **state) {
  (void)state;
  for (int i = 0; i < 200; i++) try_window(1000 * (1 + (int64_t)dice(90)), 1 + (uint32_t)dice(40));
}

static void test_spans(void **state) {
  static const char *const bad[] = {"1m",
                                    "=5",
                                    "1m=",
                                    "0s=5",
                                    "1x=5",
                                    "m=5",
                                    "1m=5;",
                                    "1m=x",
                                    "400d=1",
                                    "1m=5000000000",
                                    "1s=1,2s=1,3s=1,4s=1,5s=1"};
  struct ff_str per;
  struct ff_error e;
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    assert_int_not_equal(windows_parse(ff_text(bad[i]), "per", &arena, &per, &e), FF_OK);
    assert_string_equal(e.field, "per");
  }
  assert_int_equal(windows_parse(ff_text("1m=500, 1d=100000"), "per", &arena, &per, &e), FF_OK);
  assert_true(text_equal_c(windows_print(per, &arena), "1m=500 1d=100000"));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_order), cmocka_unit_test(test_children),
                                     cmocka_unit_test(test_bad_names),
                                     cmocka_unit_test(test_windows), cmocka_unit_test(test_spans)};
  return cmocka_run_group_tests(tests, setup, teardown);
}
