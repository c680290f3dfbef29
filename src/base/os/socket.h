/*
 * Stream sockets. A socket is an int on every system, and it is never inherited by other programs.
 * Use only these functions on a socket, because read() and close() do not work on Windows sockets.
 *
 * This header also provides the address types, getaddrinfo(), gethostname(), inet_ntop() and
 * struct pollfd.
 */
#ifndef BASE_OS_SOCKET_H
#define BASE_OS_SOCKET_H

#include "base/os/os.h"

#include <sys/types.h>

#ifdef _WIN32
#include "base/os/windows/winsock.h"
#else
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#endif

/* A non-blocking stream socket. */
int os_socket(int family);
/* Two non-blocking sockets that are connected to each other. */
bool os_socket_pair(int ends[2]);
void os_socket_close(int fd);
/* `how` is SHUT_WR or SHUT_RDWR. */
void os_shutdown(int fd, int how);
bool os_socket_set_blocking(int fd);
/* Limits the calls on a blocking socket. A call that times out fails with EAGAIN. On Windows it
 * fails with ETIMEDOUT, and the socket must then be closed. */
void os_socket_set_timeouts(int fd, int64_t receive_ms, int64_t send_ms);

/* Binds and listens. A restarted server can reuse its port at once. Returns a non-blocking socket. */
int os_listen(const struct sockaddr *address, size_t size);
/* Returns a non-blocking socket. `peer` may be NULL. */
int os_accept(int listener, struct sockaddr_storage *peer);
/* Fails with EINPROGRESS if the caller must wait for POLLOUT and then call os_socket_error. */
int os_connect(int fd, const struct sockaddr *address, size_t size);
/* The pending error of the socket as an errno value, or 0. */
int os_socket_error(int fd);
/* The local TCP port, or 0 for another kind of socket. */
uint16_t os_socket_port(int fd);
/* Listens on 127.0.0.1. Port 0 selects a free port. */
int os_loopback_listen(uint16_t port);
/* Connects to 127.0.0.1 within the timeout. Returns a non-blocking socket. */
int os_loopback_connect(uint16_t port, int timeout_ms);

/* Unix sockets, which only their owner can connect to. Both return a non-blocking socket. A stale
 * socket file is replaced. Fails with EAFNOSUPPORT on Windows, and with ENAMETOOLONG in the portable
 * back end if the path has more than 103 bytes. */
int os_unix_listen(const char *path);
int os_unix_connect(const char *path);
/* The process at the other end of a Unix socket, or 0 if it is unknown. */
int os_peer_pid(int fd);

/* These retry after EINTR and never raise SIGPIPE. */
ssize_t os_send(int fd, const void *bytes, size_t size);
ssize_t os_recv(int fd, void *bytes, size_t size);
/* Without waiting or consuming: 1 if a byte can be read, 0 at the end of the stream, otherwise -1. */
ssize_t os_peek(int fd);
/* poll() for sockets and wake-ups. It also works for pipes, except on Windows. */
int os_poll(struct pollfd *fds, size_t count, int timeout_ms);

void os_tcp_no_delay(int fd);
/* Probes an idle connection, and drops it after `count` probes without a response. */
void os_tcp_keep_alive(int fd, int idle_s, int interval_s, int count);
/* Asks the system to drop the connection if sent data stays unacknowledged for this long. */
void os_tcp_send_timeout(int fd, unsigned timeout_ms);
/* Makes new clients retry their handshake instead of queueing. Only Linux can do this. */
void os_listener_defer(int listener);
/* Rejects new connections while the descriptor stays open. Windows keeps queueing them. */
void os_listener_reject(int listener);

#endif
