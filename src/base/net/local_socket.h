/*
 * A connection that only one user of this machine can make, named by a path. It is a Unix socket on Linux, and
 * authenticated loopback TCP in the portable back end (local_address.h).
 */
#ifndef BASE_NET_LOCAL_SOCKET_H
#define BASE_NET_LOCAL_SOCKET_H

#include "base/net/local_address.h"

/* Both return a non-blocking socket, or -1 with errno. */

/* Replaces what an earlier server left at the path. `token` is for server_options, and empty for a Unix socket. */
int local_socket_listen(const char *path, char token[LOCAL_TOKEN_SIZE]);
int local_socket_connect(const char *path, int timeout_ms);

#endif
