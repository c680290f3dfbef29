/*
 * See local_socket.h.
 */
#include "base/net/local_socket.h"

#include "base/os/socket.h"

int local_socket_listen(const char *path, char token[LOCAL_TOKEN_SIZE]) {
  token[0] = '\0';
  return os_is_portable() ? local_address_listen(path, token) : os_unix_listen(path);
}

int local_socket_connect(const char *path, int timeout_ms) {
  return os_is_portable() ? local_address_connect(path, timeout_ms) : os_unix_connect(path);
}
