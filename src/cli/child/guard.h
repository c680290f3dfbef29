/*
 * The guard: a small process that kills all running commands when this process exits, for whatever reason.
 */
#ifndef CLI_CHILD_GUARD_H
#define CLI_CHILD_GUARD_H

#include "cli/cli.h"

#include <sys/types.h>

enum { GUARD_GROUPS_MAX = 512 }; /* concurrent commands */

struct guard {
  int fd;    /* our connection to the guard; -1 = no guard */
  pid_t pid;
};

/* Forks the guard. Call this before starting threads or opening the store. `folder` is removed with its contents at
 * the end; "" = none. The first process of a container also splits in two (see first_process_split). Sets errno on
 * failure. */
bool guard_start(struct guard *guard, const char *folder);
/* Does nothing if the guard is not running. */
void guard_stop(struct guard *guard);
/* Add and remove a process group that must die with us. Async-signal-safe. */
void guard_add(const struct guard *guard, pid_t group);
void guard_remove(const struct guard *guard, pid_t group);

/* first_process.c: forks if this process inherits orphans. The call returns in the child, while the parent reaps
 * orphans and exits with the child's status. Sets errno on failure. */
bool first_process_split(void);

#endif
