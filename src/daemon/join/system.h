/*
 * The files and processes of `ff-server --join`. Functions that fail set errno.
 */
#ifndef DAEMON_JOIN_SYSTEM_H
#define DAEMON_JOIN_SYSTEM_H

#include "base/base.h"

/* Opens or creates a private file and waits for its lock, which lasts until the descriptor is closed. -1 on failure. */
int join_lock(const char *path, bool exclusive);
/* The absolute path without symbolic links. The file need not exist, but its directory must. NULL on failure. */
const char *join_real_path(struct arena *, const char *path);
/* A directory for temporary files that only this user can open. NULL on failure. */
const char *join_private_directory(struct arena *);
/* Starts this executable so that it can outlive its caller, with standard error in `log`, and waits for its first
 * line of output. False if it exits first. `arguments` ends with NULL and omits the program's name. */
bool join_spawn_self(const char *const *arguments, const char *log);

#endif
