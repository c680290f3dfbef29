/*
 * The thread that watches for a stop request while the server opens its store. This program replaces
 * sigwait with one that behaves as on macOS.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/os/os.h"
#include "base/os/stop.h"

#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000 };

static atomic_int interruptions_left, stops;
static atomic_bool would_discard;

static bool is_ignored(int number) {
  struct sigaction action;
  return sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

/* An interrupted call succeeds without a signal. macOS would never deliver an ignored signal. */
int sigwait(const sigset_t *signals, int *number) {
  if (atomic_fetch_sub(&interruptions_left, 1) > 0) return 0;
  do *number = sigwaitinfo(signals, NULL);
  while (*number < 0);
  would_discard = is_ignored(*number);
  return 0;
}

static void count_stop(const void *user) {
  (void)user;
  stops++;
}

static void test_interruption_is_not_a_stop(void **state) {
  (void)state;
  stops = 0;
  interruptions_left = 2;
  os_stop_watch(count_stop, NULL);
  os_stop_unwatch();
  assert_int_equal(stops, 0);
  assert_int_equal(interruptions_left, -1);
}

static void test_stop_after_interruption(void **state) {
  (void)state;
  stops = 0;
  interruptions_left = 1;
  signal(SIGTERM, SIG_DFL);
  os_stop_watch(count_stop, NULL);
  os_stop_request();
  for (int i = 0; i < PATIENCE_MS && !stops; i++) usleep(1000);
  os_stop_unwatch();
  assert_int_equal(stops, 1);
}

static void test_ignored_signal_still_ends_the_watch(void **state) {
  (void)state;
  signal(SIGUSR1, SIG_IGN);
  os_stop_watch(count_stop, NULL);
  os_stop_unwatch();
  assert_int_equal(would_discard, !os_is_portable());
  assert_true(is_ignored(SIGUSR1));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_interruption_is_not_a_stop),
      cmocka_unit_test(test_stop_after_interruption),
      cmocka_unit_test(test_ignored_signal_still_ends_the_watch),
  };
  return cmocka_run_group_tests_name("os_stop", tests, NULL, NULL);
}
