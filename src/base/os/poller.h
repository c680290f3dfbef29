/*
 * Waits for many sockets at once. A poller belongs to one thread at a time.
 */
#ifndef BASE_OS_POLLER_H
#define BASE_OS_POLLER_H

#include "base/os/os.h"

enum { OS_POLLER_EVENTS_MAX = 256 };

struct os_event {
  void *user;
  bool readable, writable;
  bool hung_up; /* the peer has stopped sending, or the connection has failed */
};

struct os_poller;

/* Returns NULL on failure. */
struct os_poller *os_poller_open(void);
void os_poller_close(struct os_poller *);
/* Reports the descriptor for as long as it is readable. If several pollers watch one listener, set
 * `shared`, so that Linux wakes only one of them. */
bool os_poller_add_level(struct os_poller *, int fd, bool shared, void *user);
/* Reports changes of a connection. The caller sets its two flags after an event, and clears a flag
 * when that direction would block. The poller reads the flags until the socket is removed. */
bool os_poller_add_connection(struct os_poller *, int fd, const bool *readable,
                              const bool *writable, void *user);
/* Lets `outer` watch another poller, initially without reporting it. Returns false on the portable back end. */
bool os_poller_add_poller(struct os_poller *outer, const struct os_poller *inner);
/* While enabled, `outer` reports an event without a user for as long as `inner` has events. Any thread. */
void os_poller_enable_poller(struct os_poller *outer, const struct os_poller *inner, bool enabled);
void os_poller_remove(struct os_poller *, int fd);
/* Returns the number of events, which may be 0 before the timeout. A timeout of -1 never expires. */
size_t os_poller_wait(struct os_poller *, struct os_event events[OS_POLLER_EVENTS_MAX],
                      int timeout_ms);

#endif
