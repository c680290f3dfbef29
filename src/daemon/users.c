/*
 * The lock that keeps an embedded server running, and the line that announces its address.
 */
#include "daemon/users.h"

#include "base/os/file.h"
#include "base/os/process.h"
#include "base/os/stop.h"
#include "base/thread.h"
#include "server/local_gate.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int users_fd = -1;

static void *await_last(void *lock) {
  int fd = (int)(intptr_t)lock;
  if (!os_lock(fd, OS_LOCK_EXCLUSIVE, true)) return NULL; /* without locks, signals end us */
  os_stop_request();
  return NULL; /* the lock is ours until the end of the process */
}

bool users_await(const char *file) {
  pthread_t thread;
  int fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return false;
  users_fd = fd;
  local_gate_allow_stop();
  os_detach(); /* a Ctrl-C is meant for the users */
  errno = thread_start(&thread, NULL, await_last, (void *)(intptr_t)fd);
  if (errno) return false;
  pthread_detach(thread);
  return true;
}

void users_record_shutdown(void) { (void)!ftruncate(users_fd, 0); }

long users_take_dead_server(const char *file) {
  char pid[24] = "";
  int fd = open(file, O_RDWR | O_CLOEXEC);
  if (fd < 0) return 0;
  if (read(fd, pid, sizeof pid - 1) > 0) (void)!ftruncate(fd, 0);
  close(fd);
  return strtol(pid, NULL, 10);
}

void users_announce_port(unsigned port) {
  char pid[24];
  int len = snprintf(pid, sizeof pid, "%ld\n", (long)getpid());
  (void)!write(users_fd, pid, (unsigned)len);
  printf("{\"port\":%u}\n", port);
  (void)!freopen("/dev/null", "w", stdout);
}

void users_report_open_error(const struct ff_error *e) {
  const char *waits_for = ff_error_context_get(e, "waits_for");
  bool needs_upgrade = waits_for && strcmp(waits_for, "schema") == 0;
  bool is_temporary = e->code == FF_CODE_transport || e->code == FF_CODE_store_busy ||
                      e->code == FF_CODE_store_read_only || e->code == FF_CODE_timeout;
  fprintf(stderr, "{\"open_error\":\"%s\",\"retryable\":%s}\n", ff_code_name(e->code),
          is_temporary && !needs_upgrade ? "true" : "false");
}
