/*
 * What a service manager hears on a real socket, and when it hears nothing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/notify.h"

#include "flowfabric/schedule.h"

static int listener;

/* The manager's side of NOTIFY_SOCKET. */
static void listen_at(const char *name) {
  struct sockaddr_un at = {.sun_family = AF_UNIX};
  size_t len = strlen(name);
  memcpy(at.sun_path, name, len);
  if (name[0] == '@') at.sun_path[0] = '\0';
  listener = socket(AF_UNIX, SOCK_DGRAM, 0);
  socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
  assert_int_equal(bind(listener, (struct sockaddr *)&at, size), 0);
  setenv("NOTIFY_SOCKET", name, 1);
}

/* The next datagram is that; "": there is none. */
static void assert_heard(const char *text) {
  char got[100] = "";
  (void)!recv(listener, got, sizeof got - 1, MSG_DONTWAIT);
  assert_string_equal(got, text);
}

static void states(void **state) {
  (void)state;
  char name[80], path[] = "notify.XXXXXX", far[200];
  snprintf(name, sizeof name, "@flowfabric-test-%d", (int)getpid());
  assert_non_null(mkdtemp(path));
  const char *names[] = {name, "notify.socket"};
  assert_int_equal(chdir(path), 0);
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    listen_at(names[i]);
    notify_state("READY=1");
    notify_state("STOPPING=1");
    assert_heard("READY=1");
    assert_heard("STOPPING=1");
    unsetenv("NOTIFY_SOCKET");
    notify_state("READY=1");
    assert_heard("");
    close(listener);
  }
  memset(far, 'x', sizeof far);
  far[sizeof far - 1] = '\0';
  setenv("NOTIFY_SOCKET", far, 1);
  notify_state("READY=1"); /* nobody can listen there */
  unlink("notify.socket");
  assert_int_equal(chdir(".."), 0);
  rmdir(path);
}

static int64_t watched(const char *us, const char *pid) {
  setenv("WATCHDOG_USEC", us, 1);
  if (pid) setenv("WATCHDOG_PID", pid, 1);
  else unsetenv("WATCHDOG_PID");
  return notify_watchdog_ms();
}

static void intervals(void **state) {
  (void)state;
  char self[20];
  snprintf(self, sizeof self, "%d", (int)getpid());
  unsetenv("WATCHDOG_USEC");
  assert_int_equal(notify_watchdog_ms(), 0);
  assert_int_equal(watched("30000000", self), 10000);
  assert_int_equal(watched("30000000", NULL), 10000);
  assert_int_equal(watched("30000000", "1"), 0);
  assert_int_equal(watched("30000000", "me"), 0);
  assert_int_equal(watched("2", self), 1);
  assert_int_equal(watched("0", self), 0);
  assert_int_equal(watched("soon", self), 0);
}

/* ---- a store that answers, fails, refuses, or says nothing ---- */

enum mood { WELL, FAILS, REFUSES, HANGS };

static enum ff_rc call(void *user, const struct ff_operation *op, const void *args,
                       void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                       void *done_user, struct ff_error *e) {
  struct ff_ping_result result = {0};
  enum mood mood = *(enum mood *)user;
  (void)args;
  assert_true(text_equal_c(ff_text(op->name), "ping"));
  if (mood == REFUSES) return FF_TRANSPORT;
  if (mood != HANGS) done(done_user, mood == WELL ? FF_OK : FF_TRANSPORT, &result, e);
  return FF_OK;
}

static void watchdog_hears_the_store(void **state) {
  (void)state;
  char name[80];
  snprintf(name, sizeof name, "@flowfabric-test-%d", (int)getpid());
  listen_at(name);
  for (enum mood mood = WELL; mood <= HANGS; mood++) {
    struct backend backend = {.user = &mood, .call = call};
    notify_watchdog(&backend);
    assert_heard(mood == WELL ? "WATCHDOG=1" : "");
  }
  close(listener);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(states), cmocka_unit_test(intervals),
                                     cmocka_unit_test(watchdog_hears_the_store)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
