/*
 * The contracts of src/base/os that both back ends must meet.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/os/file.h"
#include "base/os/poller.h"
#include "base/os/process.h"
#include "base/os/socket.h"
#include "base/os/wakeup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000, MOST_WAITS = 2000 };

/* Otherwise the portable/ tests would silently repeat the others. */
static void test_variable_selects_back_end(void **state) {
  const char *name = getenv("FF_OS_BACKEND");
  (void)state;
#ifdef OS_HAS_BOTH_BACK_ENDS
  assert_int_equal(os_is_portable(), name && strcmp(name, "portable") == 0);
#else
  assert_null(name);
#endif
}

static void test_wakeup_counts_signals(void **state) {
  int fd = os_wakeup_open();
  (void)state;
  assert_false(os_wakeup_wait(fd, 0));
  for (int i = 0; i < 3; i++) os_wakeup_signal(fd);
  assert_true(os_wakeup_wait(fd, (int64_t)PATIENCE_MS * 1000));
  assert_int_equal(os_wakeup_take(fd), 3);
  assert_int_equal(os_wakeup_take(fd), 0);
  assert_false(os_wakeup_wait(fd, 0));
  os_wakeup_close(fd);
}

/* The server leaves pipelined input unread during a call, and must still notice a disconnect. */
static void test_hang_up_behind_unread_input(void **state) {
  struct os_event events[OS_POLLER_EVENTS_MAX];
  struct os_poller *poller = os_poller_open();
  bool readable = true, writable = true, hung_up = false;
  int ends[2];
  (void)state;
  assert_true(os_socket_pair(ends));
  assert_true(os_poller_add_connection(poller, ends[0], &readable, &writable, ends));
  assert_int_equal(os_send(ends[1], "x", 1), 1);
  assert_int_equal(os_poller_wait(poller, events, PATIENCE_MS), 1);
  assert_true(events[0].readable && !events[0].hung_up && events[0].user == ends);
  os_shutdown(ends[1], SHUT_WR);
  for (int i = 0; i < MOST_WAITS && !hung_up; i++)
    hung_up = os_poller_wait(poller, events, 50) == 1 && events[0].hung_up;
  assert_true(hung_up);
  assert_int_equal(os_poller_wait(poller, events, 0), 0); /* reported once */
  os_poller_close(poller);
  for (int i = 0; i < 2; i++) os_socket_close(ends[i]);
}

static void test_listener_rejects_connections(void **state) {
  int listener = os_loopback_listen(0);
  uint16_t port = os_socket_port(listener);
  (void)state;
  int client = os_loopback_connect(port, PATIENCE_MS);
  assert_true(client >= 0);
  assert_int_equal(fcntl(client, F_GETFD), FD_CLOEXEC);
  os_listener_reject(listener);
  assert_int_equal(os_accept(listener, NULL), -1);
  assert_int_equal(errno, EINVAL);
  assert_int_equal(fcntl(listener, F_GETFD), FD_CLOEXEC);
  os_socket_close(client);
  os_socket_close(listener);
}

static void test_unix_socket_is_private(void **state) {
  struct stat about;
  (void)state;
  int listener = os_unix_listen("test.sock"), client = os_unix_connect("test.sock");
  assert_int_equal(stat("test.sock", &about), 0);
  assert_int_equal(about.st_mode & 0777, 0600);
  assert_int_equal(os_peer_pid(client), getpid());
  os_socket_close(client);
  os_socket_close(listener);
}

static void test_locks_conflict_within_a_process(void **state) {
  int first = open("test.lock", O_RDWR | O_CREAT, 0600), second = open("test.lock", O_RDWR);
  (void)state;
  assert_true(os_lock(first, OS_LOCK_SHARED, false) && os_lock(second, OS_LOCK_SHARED, false));
  assert_false(os_lock(second, OS_LOCK_EXCLUSIVE, false));
  assert_int_equal(errno, EWOULDBLOCK);
  close(first);
  assert_true(os_lock(second, OS_LOCK_EXCLUSIVE, false));
  close(second);
}

static void test_spawn_reports_errors_and_exit_codes(void **state) {
  char *const argv[] = {(char[]){"sh"}, (char[]){"-c"}, (char[]){"exit 7"}, NULL};
  (void)state;
  assert_int_equal(os_spawn_detached("./missing", argv, 1, 2), -1);
  assert_int_equal(errno, ENOENT);
  assert_int_equal(os_process_wait(os_spawn_detached("/bin/sh", argv, 1, 2)), 7);
}

static void test_pending_signal_is_taken_once(void **state) {
  sigset_t signals;
  int code = -1;
  (void)state;
  sigemptyset(&signals);
  sigaddset(&signals, SIGUSR2);
  sigprocmask(SIG_BLOCK, &signals, NULL);
  kill(getpid(), SIGUSR2);
  assert_int_equal(os_signal_wait(&signals, 0, &code), SIGUSR2);
  assert_false(os_signal_is_from_keyboard(code));
  assert_true(os_signal_wait(&signals, 0, &code) < 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_variable_selects_back_end),
      cmocka_unit_test(test_wakeup_counts_signals),
      cmocka_unit_test(test_hang_up_behind_unread_input),
      cmocka_unit_test(test_listener_rejects_connections),
      cmocka_unit_test(test_unix_socket_is_private),
      cmocka_unit_test(test_locks_conflict_within_a_process),
      cmocka_unit_test(test_spawn_reports_errors_and_exit_codes),
      cmocka_unit_test(test_pending_signal_is_taken_once),
  };
  return cmocka_run_group_tests_name("os", tests, NULL, NULL);
}
