/*
 * `ff-server --join STORE`: joins the embedded server of a store or starts it, prints its address as one line of JSON,
 * and counts as one of its users until standard input is closed. An SDK then needs no file locks of its own.
 */
#ifndef DAEMON_JOIN_JOIN_H
#define DAEMON_JOIN_JOIN_H

#include <stdbool.h>

/* Returns the exit code. `is_subcommand` is true if this process was started as `ff ff-server`. */
int join_run(const char *store, bool is_subcommand);
/* Stops the embedded server of a SQLite file, so that a standalone server can open the file and serve the same
 * programs. Returns a descriptor that keeps them from starting another until it is closed, or -1. */
int join_evict(const char *url);

#endif
