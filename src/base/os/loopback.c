/*
 * TCP sockets on 127.0.0.1.
 */
#include "base/os/socket.h"

#include <errno.h>

static struct sockaddr_in loopback_address(uint16_t port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

int os_loopback_listen(uint16_t port) {
  struct sockaddr_in address = loopback_address(port);
  return os_listen((const struct sockaddr *)&address, sizeof address);
}

int os_loopback_connect(uint16_t port, int timeout_ms) {
  struct sockaddr_in address = loopback_address(port);
  int fd = os_socket(AF_INET);
  if (fd < 0) return -1;
  os_tcp_no_delay(fd);
  int problem = os_connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 ? 0 : errno;
  if (problem == EINPROGRESS) {
    struct pollfd connected = {.fd = fd, .events = POLLOUT};
    int ready;
    do ready = os_poll(&connected, 1, timeout_ms);
    while (ready < 0 && errno == EINTR);
    problem = ready > 0 ? os_socket_error(fd) : ETIMEDOUT;
  }
  if (!problem) return fd;
  os_socket_close(fd);
  errno = problem;
  return -1;
}

uint16_t os_socket_port(int fd) {
  struct sockaddr_storage bound = {0};
  socklen_t size = sizeof bound;
  (void)getsockname(fd, (struct sockaddr *)&bound, &size);
  if (bound.ss_family == AF_INET6) return ntohs(((struct sockaddr_in6 *)&bound)->sin6_port);
  return bound.ss_family == AF_INET ? ntohs(((struct sockaddr_in *)&bound)->sin_port) : 0;
}
