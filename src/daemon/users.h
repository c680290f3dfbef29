/*
 * A server that a program starts for itself and for other processes that use the same file (`--users FILE`).
 *
 * Each user holds a shared lock on FILE, which the kernel releases however the process exits. While the server
 * is serving, FILE contains its process ID.
 */
#ifndef DAEMON_USERS_H
#define DAEMON_USERS_H

#include "base/error.h"

/* Arranges for SIGTERM when the last user is gone. A later user blocks on its lock until this process has exited.
 * Returns false and sets errno if FILE can't be opened or no thread can be started. */
bool users_await(const char *file) MUST_USE;
/* Writes our port to standard output for the waiting program, and closes it. 0 = only the socket next to the file. */
void users_announce_port(unsigned port);
void users_record_shutdown(void);
/* For a launcher that finds no server. Returns the process ID of one that didn't shut down, once, or else 0. */
long users_take_dead_server(const char *file);
/* Logs why the store did not open as a line such as {"open_error":"store_busy","retryable":true}. Call it before the
 * message is logged. Released SDKs show the last line of the log, and take any standard output for success. */
void users_report_open_error(const struct ff_error *);

#endif
