/*
 * Requests to stop a server: SIGINT and SIGTERM, or Ctrl-C and closing the console on Windows.
 */
#ifndef BASE_OS_STOP_H
#define BASE_OS_STOP_H

#include "base/os/os.h"

enum os_stop { OS_STOP_NONE, OS_STOP_REQUESTED, OS_STOP_RELOAD };

/* Ignores the signals that report a failed write, and lets the system reap a container's orphans. */
void os_stop_ignore_other_signals(void);
/* Queues requests from now on. Call before any thread starts. A signal that the process inherited as
 * ignored stays ignored, except that `stops_itself` keeps os_stop_request working. */
void os_stop_begin(bool stops_itself);
/* Requests a stop from any thread. */
void os_stop_request(void);
/* Waits in the main thread. A timeout of -1 never expires. */
enum os_stop os_stop_wait(int64_t timeout_ms);
/* From now on, a request from outside ends the process with this exit code. */
void os_stop_exits(int code);
/* Calls `stop` in another thread if a request arrives before os_stop_unwatch. */
void os_stop_watch(void (*stop)(const void *user), const void *user);
void os_stop_unwatch(void);

#endif
