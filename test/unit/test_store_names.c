/*
 * The name under which a backup or a move reports a store contains no credentials.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/transfer/transfer.h"

static void names_show_no_secrets(void **state) {
  (void)state;
  char shown[300];
  transfer_shown("postgres://ff:pw@db:5432/ff?sslpassword=pw&schema=x&password=y", shown, 300);
  assert_string_equal(shown, "postgres://db:5432/ff?schema=x");
  transfer_shown("postgres:///ff?host=/run", shown, 300);
  assert_string_equal(shown, "postgres:///ff");
  transfer_shown("valkey://u:p@ss@h/0?prefix=a", shown, 300);
  assert_string_equal(shown, "valkey://h/0?prefix=a");
  transfer_shown("sqlite:a@b.db?synchronous=off", shown, 300);
  assert_string_equal(shown, "sqlite:a@b.db");
  transfer_shown("memory:x", shown, 300);
  assert_string_equal(shown, "memory:x");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(names_show_no_secrets)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
