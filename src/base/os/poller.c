/*
 * The poller: edge-triggered epoll on Linux, and poll() in the portable back end.
 *
 * poll() is level-triggered, so the portable back end asks only about directions that are blocked. It
 * also asks about input that the caller has not run out of, because macOS reports a hang-up only then.
 * A socket that reports nothing new is paused briefly, so that unread input cannot cause a busy loop.
 */
#define _GNU_SOURCE /* POLLRDHUP */
#include "base/os/poller.h"

#include "base/base.h"
#include "base/descriptor.h"
#include "base/os/socket.h"

#include <errno.h>
#include <stdlib.h>
#ifdef __linux__
#include <sys/epoll.h>
#include <unistd.h>
#else
#define POLLRDHUP 0 /* macOS and Windows report POLLHUP as soon as the peer stops sending */
#endif

enum { PAUSE_MS = 50 };

struct entry {
  int fd;
  void *user;
  const bool *readable, *writable; /* NULL for a level-triggered entry */
  bool hung_up;
  int64_t paused_until_ms;
};

struct os_poller {
  int epoll;
  struct entry *entries;
  struct pollfd *fds; /* one for each entry */
  size_t count, capacity;
  size_t first; /* where the next report starts, so that no entry starves */
};

/* ---- poll ---- */

static bool add_entry(struct os_poller *p, struct entry entry) {
  if (p->count == p->capacity) {
    p->capacity = p->capacity ? 2 * p->capacity : 16;
    p->entries = heap_realloc(p->entries, p->capacity * sizeof *p->entries);
    p->fds = heap_realloc(p->fds, p->capacity * sizeof *p->fds);
  }
  p->entries[p->count++] = entry;
  return true;
}

static short wanted_events(const struct entry *e, bool paused) {
  if (!e->readable) return POLLIN;
  if (e->hung_up) return paused || *e->writable ? 0 : POLLOUT;
  return (short)((*e->readable && paused ? 0 : POLLIN | POLLRDHUP) | (*e->writable ? 0 : POLLOUT));
}

static struct os_event report(struct entry *e, short revents, int64_t now_ms) {
  bool hung_up = revents & (POLLRDHUP | POLLHUP | POLLERR | POLLNVAL);
  bool may_write = revents & POLLOUT;
  if (e->readable && !may_write && (*e->readable || e->hung_up))
    e->paused_until_ms = now_ms + PAUSE_MS;
  e->hung_up |= hung_up;
  return (struct os_event){e->user, hung_up || (revents & POLLIN), hung_up || may_write, hung_up};
}

static size_t wait_with_poll(struct os_poller *p, struct os_event *events, int timeout_ms) {
  int64_t now_ms = clock_monotonic_us() / 1000;
  for (size_t i = 0; i < p->count; i++) {
    bool paused = now_ms < p->entries[i].paused_until_ms;
    short wanted = wanted_events(&p->entries[i], paused);
    p->fds[i] = (struct pollfd){.fd = wanted ? p->entries[i].fd : -1, .events = wanted};
    if (paused && (timeout_ms < 0 || timeout_ms > PAUSE_MS)) timeout_ms = PAUSE_MS;
  }
  if (os_poll(p->fds, p->count, timeout_ms) <= 0) return 0;
  now_ms = clock_monotonic_us() / 1000;
  size_t found = 0, seen = 0;
  for (; seen < p->count && found < OS_POLLER_EVENTS_MAX; seen++) {
    size_t i = (p->first + seen) % p->count;
    if (p->fds[i].events && p->fds[i].revents)
      events[found++] = report(&p->entries[i], p->fds[i].revents, now_ms);
  }
  p->first = (p->first + seen) % p->count;
  return found;
}

/* ---- epoll ---- */

#ifdef __linux__
static bool add_to_epoll(struct os_poller *p, int fd, uint32_t events, void *user) {
  struct epoll_event event = {.events = events, .data.ptr = user};
  return epoll_ctl(p->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

static size_t wait_with_epoll(struct os_poller *p, struct os_event *events, int timeout_ms) {
  struct epoll_event ready[OS_POLLER_EVENTS_MAX];
  int count = epoll_wait(p->epoll, ready, OS_POLLER_EVENTS_MAX, timeout_ms);
  INVARIANT(count >= 0 || errno == EINTR);
  for (int i = 0; i < count; i++) {
    uint32_t bits = ready[i].events;
    events[i] = (struct os_event){.user = ready[i].data.ptr,
                                  .readable = bits & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR),
                                  .writable = bits & (EPOLLOUT | EPOLLHUP | EPOLLERR),
                                  .hung_up = bits & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)};
  }
  return count > 0 ? (size_t)count : 0;
}
#endif

/* ---- both ---- */

struct os_poller *os_poller_open(void) {
  int epoll = -1;
#ifdef __linux__
  if (!os_is_portable() && (epoll = descriptor_above(epoll_create1(EPOLL_CLOEXEC))) < 0)
    return NULL;
#endif
  struct os_poller *p = heap_zalloc(sizeof *p);
  p->epoll = epoll;
  return p;
}

void os_poller_close(struct os_poller *p) {
  if (!p) return;
#ifdef __linux__
  if (p->epoll >= 0) close(p->epoll);
#endif
  free(p->entries);
  free(p->fds);
  free(p);
}

bool os_poller_add_level(struct os_poller *p, int fd, bool shared, void *user) {
  (void)shared;
#ifdef __linux__
  if (!os_is_portable()) return add_to_epoll(p, fd, EPOLLIN | (shared ? EPOLLEXCLUSIVE : 0), user);
#endif
  return add_entry(p, (struct entry){.fd = fd, .user = user});
}

bool os_poller_add_connection(struct os_poller *p, int fd, const bool *readable,
                              const bool *writable, void *user) {
#ifdef __linux__
  if (!os_is_portable())
    return add_to_epoll(p, fd, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, user);
#endif
  return add_entry(p, (struct entry){fd, user, readable, writable});
}

bool os_poller_add_poller(struct os_poller *outer, const struct os_poller *inner) {
  (void)outer, (void)inner;
#ifdef __linux__
  if (!os_is_portable()) return add_to_epoll(outer, inner->epoll, 0, NULL);
#endif
  return false;
}

void os_poller_enable_poller(struct os_poller *outer, const struct os_poller *inner, bool enabled) {
  (void)outer, (void)inner, (void)enabled;
#ifdef __linux__
  struct epoll_event event = {.events = enabled ? EPOLLIN : 0};
  INVARIANT(epoll_ctl(outer->epoll, EPOLL_CTL_MOD, inner->epoll, &event) == 0);
#endif
}

void os_poller_remove(struct os_poller *p, int fd) {
#ifdef __linux__
  if (!os_is_portable()) (void)epoll_ctl(p->epoll, EPOLL_CTL_DEL, fd, NULL);
#endif
  for (size_t i = 0; i < p->count; i++)
    if (p->entries[i].fd == fd) p->entries[i] = p->entries[--p->count];
}

size_t os_poller_wait(struct os_poller *p, struct os_event events[OS_POLLER_EVENTS_MAX],
                      int timeout_ms) {
#ifdef __linux__
  if (!os_is_portable()) return wait_with_epoll(p, events, timeout_ms);
#endif
  return wait_with_poll(p, events, timeout_ms);
}
