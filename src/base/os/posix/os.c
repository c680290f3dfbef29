/*
 * The process and its surroundings on Linux and macOS.
 */
#define _GNU_SOURCE /* program_invocation_short_name */
#include "base/os/os.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#ifdef OS_HAS_BOTH_BACK_ENDS
static bool is_portable;

/* Decided before main(), so that a later change of the environment cannot mix the back ends. */
__attribute__((constructor)) static void select_back_end(void) {
  const char *name = getenv("FF_OS_BACKEND");
  is_portable = name && strcmp(name, "portable") == 0;
}

bool os_is_portable(void) { return is_portable; }
#endif

void os_program_begin(void) {}

const char *os_program_name(void) {
#ifdef __linux__
  return program_invocation_short_name;
#else
  return getprogname();
#endif
}

bool os_random(void *out, size_t size) {
#ifdef __linux__
  ssize_t got;
  /* Up to 256 bytes are never cut short. Only the wait for the first entropy can be interrupted. */
  do got = getrandom(out, size, 0);
  while (got < 0 && errno == EINTR);
  return got == (ssize_t)size;
#else
  return getentropy(out, size) == 0;
#endif
}

int os_processor_count(void) { return (int)sysconf(_SC_NPROCESSORS_ONLN); }

void os_raise_descriptor_limit(void) {
  struct rlimit files;
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
#ifdef __APPLE__ /* setrlimit rejects infinity, and poll() rejects more descriptors than this */
  if (files.rlim_cur > OPEN_MAX) files.rlim_cur = OPEN_MAX;
#endif
  (void)setrlimit(RLIMIT_NOFILE, &files);
}

void os_notify_service_manager(const char *text, bool may_block) {
  (void)text, (void)may_block;
#ifdef __linux__
  const char *name = getenv("NOTIFY_SOCKET");
  struct sockaddr_un to = {.sun_family = AF_UNIX};
  size_t len = name ? strlen(name) : 0;
  if (!len || len >= sizeof to.sun_path) return;
  memcpy(to.sun_path, name, len);
  if (name[0] == '@') to.sun_path[0] = '\0'; /* an abstract name */
  int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
  int flags = MSG_NOSIGNAL | (may_block ? 0 : MSG_DONTWAIT);
  (void)!sendto(fd, text, strlen(text), flags, (struct sockaddr *)&to, size);
  close(fd);
#endif
}
