/*
 * What the STORE of `ff-server --join` stands for, and how to tell a user why it cannot be opened.
 */
#ifndef DAEMON_JOIN_TARGET_H
#define DAEMON_JOIN_TARGET_H

#include "base/base.h"
#include "flowfabric/error.h"

enum join_kind { JOIN_FILE, JOIN_DATABASE, JOIN_MEMORY };

struct join_target {
  enum join_kind kind;
  const char *name;                /* has no secrets */
  const char *url;                 /* for the server's environment */
  const char *socket, *users, *log, *crash_log;
};

struct join_failure {
  const char *code, *message, *advice;
  bool retryable;
};

bool join_target_find(struct arena *, const char *store, struct join_target *,
                      struct join_failure *) MUST_USE;
/* For a lock file that cannot be opened, as errno describes. */
struct join_failure join_lock_failure(struct arena *, const struct join_target *);
/* Whether the log of a server that exited during startup reports that the store did not open. */
bool join_has_open_error(struct arena *, const struct join_target *);
/* For a server that exited during startup, as its log describes. */
struct join_failure join_start_failure(struct arena *, const struct join_target *);
/* For a database that this process could not open. */
struct join_failure join_open_failure(struct arena *, const struct join_target *,
                                      const struct ff_error *);

#endif
