/*
 * Identifies the user at the other end of a TCP connection within this machine. Only Linux can do this.
 */
#ifndef BASE_OS_PEER_USER_H
#define BASE_OS_PEER_USER_H

#include "base/os/os.h"

/* Returns a descriptor for os_peer_is_own_user_or_root, which one thread at a time may use. */
int os_peer_lookup_open(void);
/* Ignores a negative descriptor. */
void os_peer_lookup_close(int lookup);
/* Tries a lookup, because a sandbox or a kernel without tcp_diag can lack them on Linux too. */
bool os_peer_lookup_works(void);
/* False if the lookup fails, or if the peer has already closed its socket. */
bool os_peer_is_own_user_or_root(int lookup, int connection);
/* Writes this process's user as its name in /etc/passwd, or else as its number. */
void os_describe_own_user(char *out, size_t size);

#endif
