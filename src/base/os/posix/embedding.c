/*
 * See embedding.h.
 */
#define _GNU_SOURCE /* O_PATH, memmem */
#include "base/os/embedding.h"

#include "base/descriptor.h"
#include "base/os/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The caller has no other threads at this point. */
bool os_spawn_orphan(const char *path, char *const *argv, int out, int err) {
  pid_t parent = fork();
  if (parent == 0) _exit(os_spawn_detached(path, argv, out, err) > 0 ? 0 : errno);
  int problem = parent > 0 ? os_process_wait(parent) : errno;
  if (problem > 0) errno = problem;
  return problem <= 0; /* there is no status if SIGCHLD is ignored */
}

void os_ignore_group_signals(void) {
  static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
  for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) signal(signals[i], SIG_IGN);
}

bool os_read_link(const char *path, char *out, size_t size) {
  ssize_t len = readlink(path, out, size - 1);
  if (len > 0) out[len] = '\0';
  return len > 0;
}

unsigned os_user_id(void) { return geteuid(); }

bool os_is_private_directory(const char *path) {
  struct stat found;
  return lstat(path, &found) == 0 && S_ISDIR(found.st_mode) && found.st_uid == geteuid() &&
         !(found.st_mode & 077);
}

#ifdef __linux__

enum { EXIT_WAIT_MS = 10000, EXIT_POLL_MS = 10 };

bool os_alias_socket(const char *path, char *out, size_t size) {
  char parent[PATH_MAX], pid[24];
  const char *slash = strrchr(path, '/');
  snprintf(parent, sizeof parent, "%.*s/", (int)(slash - path), path);
  int directory = descriptor_above(open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (directory < 0 || !os_read_link("/proc/self", pid, sizeof pid)) return false;
  return snprintf(out, size, "/proc/%s/fd/%d%s", pid, directory, slash) < (int)size;
}

static size_t read_process_file(int pid, const char *name, char *text, size_t size) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  ssize_t len = fd >= 0 ? read(fd, text, size - 1) : 0;
  if (fd >= 0) close(fd);
  text[len > 0 ? len : 0] = '\0';
  return len > 0 ? (size_t)len : 0;
}

/* An SDK starts a server with --users. */
static bool is_embedded(int pid) {
  char text[4 * PATH_MAX];
  size_t len = read_process_file(pid, "cmdline", text, sizeof text);
  return memmem(text, len, "\0--users", sizeof "\0--users") != NULL;
}

/* A process has no command line once it has exited, even if its parent has not reaped it. */
static bool is_gone(int pid) {
  char text[2];
  return !read_process_file(pid, "cmdline", text, sizeof text);
}

void os_stop_embedded_server(int pid) {
  if (pid <= 0 || !is_embedded(pid) || kill(pid, SIGTERM) != 0) return;
  for (int ms = 0; ms < EXIT_WAIT_MS && !is_gone(pid); ms += EXIT_POLL_MS)
    usleep(EXIT_POLL_MS * 1000);
}

#else

bool os_alias_socket(const char *path, char *out, size_t size) {
  (void)path, (void)out, (void)size;
  return false;
}

void os_stop_embedded_server(int pid) { (void)pid; }

#endif
