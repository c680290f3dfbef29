/*
 * ff-server beside a store that is not up yet (B-4): it waits, says so once to its log and to the service
 * manager, begins when the store answers, and stops at once meanwhile. Where waiting is no use it ends.
 */
#include "test/store/faults.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define SECOND_US INT64_C(1000000)
#define LOG "server.log"

/* ---- the server, a process ---- */

static char manager_name[64]; /* for it alone: PostgreSQL speaks to one too */

static pid_t start(const char *url) {
  pid_t parent = getpid();
  const char *program = getenv("FFSERVER");
  assert_non_null(program);
  (void)unlink(LOG);
  pid_t pid = fork();
  if (pid) return pid;
  if (manager_name[0]) setenv("NOTIFY_SOCKET", manager_name, 1);
  int log = open(LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (log >= 0 && dup2(log, 2) == 2 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent)
    execl(program, "ff-server", "--listen", "127.0.0.1:0", "--store-url", url, (char *)NULL);
  _exit(9);
}

/* What it has said so far. */
static const char *said(void) {
  static char text[16384];
  int fd = open(LOG, O_RDONLY | O_CLOEXEC);
  ssize_t got = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
  if (fd >= 0) close(fd);
  text[got > 0 ? got : 0] = '\0';
  return text;
}

static void await_line(pid_t pid, const char *words) {
  int64_t until = clock_monotonic_us() + 60 * SECOND_US;
  while (!strstr(said(), words)) {
    if (waitpid(pid, NULL, WNOHANG) != 0) fail_msg("it has ended without `%s`: %s", words, said());
    if (clock_monotonic_us() > until) fail_msg("never `%s`: %s", words, said());
    usleep(20000);
  }
}

/* Its exit code, soon. */
static int code_of(pid_t pid) {
  int64_t until = clock_monotonic_us() + 20 * SECOND_US;
  int status;
  while (waitpid(pid, &status, WNOHANG) == 0) {
    if (clock_monotonic_us() > until) {
      kill(pid, SIGKILL);
      waitpid(pid, &status, 0);
      fail_msg("it does not end: %s", said());
    }
    usleep(5000);
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/* ---- a service manager ---- */

static int manager_listen(void) {
  struct sockaddr_un at = {.sun_family = AF_UNIX};
  int n = snprintf(manager_name, sizeof manager_name, "@flowfabric-late-%d", (int)getpid());
  memcpy(at.sun_path + 1, manager_name + 1, (size_t)n - 1);
  int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + (size_t)n);
  assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
  return fd;
}

static void assert_heard(int manager, const char *text) {
  char got[100] = "";
  (void)!recv(manager, got, sizeof got - 1, MSG_DONTWAIT);
  assert_string_equal(got, text);
}

/* ---- tests ---- */

static void a_late_store_is_waited_for(void **state) {
  (void)state;
  static const char waiting[] = "waiting for the store";
  server_signal(&server, 0, SIGKILL);
  int manager = manager_listen();
  pid_t pid = start(server.url);
  await_line(pid, waiting);
  usleep(2 * SECOND_US); /* several tries */
  assert_true(server_restart(&server, 0));
  await_line(pid, " listening ");
  assert_null(strstr(strstr(said(), waiting) + 1, waiting));
  assert_null(strstr(said(), server.password));
  kill(pid, SIGTERM);
  assert_int_equal(code_of(pid), 0);
  assert_non_null(strstr(said(), "draining"));
  assert_heard(manager, "STATUS=waiting for the store");
  assert_heard(manager, "STATUS=");
  assert_heard(manager, "READY=1");
  assert_heard(manager, "STOPPING=1");
  manager_name[0] = '\0';
  close(manager);
}

/* In a pause between two tries, and in the middle of one. */
static void a_stop_does_not_wait(void **state) {
  (void)state;
  uint16_t port;
  char url[100];
  int mute = bound_socket(&port);
  snprintf(url, sizeof url, "%s://127.0.0.1:%u%s",
           server.kind == SERVER_POSTGRES ? "postgres" : "valkey", port,
           server.kind == SERVER_POSTGRES ? "?connect_timeout=3600" : "");
  for (int answered = 0; answered < 2; answered++) {
    if (answered) assert_int_equal(listen(mute, 1), 0);
    pid_t pid = start(url);
    int tried = answered ? accept(mute, NULL, NULL) : -1;
    if (!answered) await_line(pid, "waiting for the store");
    kill(pid, answered ? SIGINT : SIGTERM);
    assert_int_equal(code_of(pid), 0);
    assert_non_null(strstr(said(), "stopped before the store was open"));
    if (answered) close(tried);
  }
  close(mute);
}

static void a_wrong_password_is_not_waited_for(void **state) {
  (void)state;
  char url[300];
  const char *password = strstr(server.url, server.password);
  assert_non_null(password);
  snprintf(url, sizeof url, "%.*swrong%s", (int)(password - server.url), server.url,
           password + strlen(server.password));
  assert_int_equal(code_of(start(url)), 1);
  assert_non_null(strstr(said(), "check the user name and password"));
  assert_null(strstr(said(), "waiting"));
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_late_store_is_waited_for),
    cmocka_unit_test(a_stop_does_not_wait),
    cmocka_unit_test(a_wrong_password_is_not_waited_for),
};

int main(void) {
  setenv("FF_DEV_MODE", "1", 1); /* the PostgreSQL of tests runs without fsync */
  int postgres = test_server(SERVER_POSTGRES, tests, ARRAY_LEN(tests)),
      valkey = test_server(SERVER_VALKEY, tests, ARRAY_LEN(tests));
  return postgres == 1 || valkey == 1 ? 1 : postgres ? postgres : valkey;
}
