/*
 * Wake-ups: an eventfd on Linux, and a pair of sockets in the portable back end.
 */
#define _GNU_SOURCE /* ppoll */
#include "base/os/wakeup.h"

#include "base/base.h"
#include "base/descriptor.h"
#include "base/os/socket.h"

#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/eventfd.h>
#endif

enum { UNUSED = -1, CLAIMED = -2 };

/* Maps the reading end to the writing end. Entries are reused and never freed, so that a signal
 * handler can search the list without a lock. */
static _Atomic(struct pair *) pairs;
struct pair {
  struct pair *next;
  atomic_int reader;
  int writer;
};

static struct pair *find_pair(int reader) {
  struct pair *pair = pairs;
  while (pair && pair->reader != reader) pair = pair->next;
  return pair;
}

static struct pair *claim_pair(void) {
  struct pair *pair;
  for (pair = pairs; pair; pair = pair->next)
    if (atomic_compare_exchange_strong(&pair->reader, &(int){UNUSED}, CLAIMED)) return pair;
  pair = heap_zalloc(sizeof *pair);
  pair->reader = CLAIMED;
  pair->next = pairs;
  while (!atomic_compare_exchange_weak(&pairs, &pair->next, pair)) {
  }
  return pair;
}

int os_wakeup_open(void) {
#ifdef __linux__
  if (!os_is_portable()) return descriptor_above(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
#endif
  int ends[2];
  if (!os_socket_pair(ends)) return -1;
  struct pair *pair = claim_pair();
  pair->writer = ends[1];
  pair->reader = ends[0];
  return ends[0];
}

void os_wakeup_close(int fd) {
  if (fd < 0) return;
  struct pair *pair = os_is_portable() ? find_pair(fd) : NULL;
  if (pair) {
    int writer = pair->writer;
    pair->reader = UNUSED;
    os_socket_close(writer);
  }
  os_socket_close(fd);
}

/* A write fails only if the buffer is full, and then the descriptor is readable already. */
void os_wakeup_signal(int fd) {
  int before = errno;
  if (!os_is_portable()) {
    uint64_t one = 1;
    (void)!write(fd, &one, sizeof one);
  } else if (fd >= 0) {
    const struct pair *pair = find_pair(fd);
    if (pair) (void)os_send(pair->writer, "", 1);
  }
  errno = before;
}

unsigned os_wakeup_take(int fd) {
  uint64_t count = 0;
  if (!os_is_portable()) return read(fd, &count, sizeof count) > 0 ? (unsigned)count : 0;
  char bytes[256];
  ssize_t got;
  do {
    got = os_recv(fd, bytes, sizeof bytes);
    if (got > 0) count += (uint64_t)got;
  } while (got == (ssize_t)sizeof bytes);
  return (unsigned)count;
}

bool os_wakeup_wait(int fd, int64_t timeout_us) {
  struct pollfd wakeup = {.fd = fd, .events = POLLIN};
#ifdef __linux__
  struct timespec timeout = {timeout_us / 1000000, timeout_us % 1000000 * 1000};
  if (!os_is_portable()) return ppoll(&wakeup, 1, &timeout, NULL) > 0;
#endif
  return os_poll(&wakeup, 1, (int)((timeout_us + 999) / 1000)) > 0;
}
