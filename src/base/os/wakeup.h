/*
 * A descriptor that any thread can make readable, to interrupt os_poll or a poller.
 */
#ifndef BASE_OS_WAKEUP_H
#define BASE_OS_WAKEUP_H

#include "base/os/os.h"

int os_wakeup_open(void);
/* Does nothing for -1. */
void os_wakeup_close(int fd);
/* Async-signal-safe, and preserves errno. */
void os_wakeup_signal(int fd);
/* Makes the descriptor unreadable again, and returns the number of signals since the last call. */
unsigned os_wakeup_take(int fd);
/* Whether the descriptor became readable within the timeout. */
bool os_wakeup_wait(int fd, int64_t timeout_us);

#endif
