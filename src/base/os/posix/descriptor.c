/*
 * See descriptor.h.
 */
#define _GNU_SOURCE
#include "base/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int descriptor_above(int fd) {
  if (fd < 0 || fd > 2) return fd;
  int above = fcntl(fd, F_DUPFD_CLOEXEC, 3), problem = errno;
  close(fd);
  errno = problem;
  return above;
}

void descriptor_guard_begin(struct descriptor_guard *g) {
  int fd = -1;
  g->count = 0;
  while (g->count < 3 && (fd = open("/dev/null", O_RDWR | O_CLOEXEC)) >= 0 && fd <= 2)
    g->taken[g->count++] = fd;
  if (fd > 2) close(fd);
}

void descriptor_guard_end(struct descriptor_guard *g) {
  while (g->count) close(g->taken[--g->count]);
}
