/*
 * A server that a program has started for itself, and for all who use the same file (`--users FILE`).
 *
 * Each user holds a shared lock on FILE, which the kernel drops however a process ends.
 */
#ifndef DAEMON_USERS_H
#define DAEMON_USERS_H

#include "base/error.h"

/* From here on SIGTERM comes when the last user has gone. Who comes after that waits for its lock until this process
 * has ended. False, with errno: FILE cannot be opened, or there is no thread. */
bool users_await(const char *file) MUST_USE;
/* Tells the program that waits on our standard output where we listen, and closes it. 0: only beside the file. */
void users_tell(unsigned port);
/* Logs why the store did not open as a line such as {"open_error":"store_busy","retryable":true}. Call it before the
 * message is logged. Released SDKs show the last line of the log, and take any standard output for success. */
void users_report_open_error(const struct ff_error *);

#endif
