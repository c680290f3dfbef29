/*
 * What `ff-server --join` needs beyond files, sockets and processes.
 */
#ifndef BASE_OS_EMBEDDING_H
#define BASE_OS_EMBEDDING_H

#include "base/os/os.h"

/* Like os_spawn_detached, but tools that kill this process's descendants do not find the program. */
bool os_spawn_orphan(const char *path, char *const *argv, int out, int err);
/* Ignores the signals that reach a whole process group or console. */
void os_ignore_group_signals(void);
/* The target of a symbolic link. False if the path is not one, and always on Windows. */
bool os_read_link(const char *path, char *out, size_t size);
/* The numeric ID of the user. It is 0 on Windows, where each user has a temporary directory. */
unsigned os_user_id(void);
bool os_is_private_directory(const char *path);

/* The rest is for Unix sockets, and does nothing without /proc. */

/* Another name for a socket, which fits into a socket address and is valid while this process runs. */
bool os_alias_socket(const char *path, char *out, size_t size);
/* Stops the process and waits for it to exit, if it is a server that an SDK has started. */
void os_stop_embedded_server(int pid);

#endif
