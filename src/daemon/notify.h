/*
 * What a service manager hears (the protocol of systemd's sd_notify): ready, stopping, and that the
 * store still answers. Who did not ask, by $NOTIFY_SOCKET and $WATCHDOG_USEC, is told nothing.
 */
#ifndef DAEMON_NOTIFY_H
#define DAEMON_NOTIFY_H

#include "server/server.h"

/* `READY=1` or `STOPPING=1`. */
void notify_state(const char *state);
/* How often to call notify_watchdog: a third of the time after which the manager gives up. 0: it
 * does not watch this process. */
int64_t notify_watchdog_ms(void);
/* Asks the store for a sign of life, which is passed on when it comes. Does not wait for it. */
void notify_watchdog(const struct backend *);

#endif
