/*
 * Sockets on Windows. A socket handle fits into 32 bits.
 */
#include "base/os/socket.h"

enum { BACKLOG = 1024, PAIR_TIMEOUT_MS = 10000 };

static int errno_of(int code) {
  switch (code) {
    case 0: return 0;
    case WSAEWOULDBLOCK: return EAGAIN;
    case WSAEINTR: return EINTR;
    case WSAEACCES: return EACCES;
    case WSAEINVAL: return EINVAL;
    case WSAEMFILE: return EMFILE;
    case WSAENOBUFS: return ENOBUFS;
    case WSAEADDRINUSE: return EADDRINUSE;
    case WSAEADDRNOTAVAIL: return EADDRNOTAVAIL;
    case WSAEAFNOSUPPORT: return EAFNOSUPPORT;
    case WSAECONNABORTED: return ECONNABORTED;
    case WSAECONNREFUSED: return ECONNREFUSED;
    case WSAECONNRESET: return ECONNRESET;
    case WSAEHOSTUNREACH: return EHOSTUNREACH;
    case WSAENETUNREACH: return ENETUNREACH;
    case WSAENOTCONN: return ENOTCONN;
    case WSAESHUTDOWN: return EPIPE;
    case WSAETIMEDOUT: return ETIMEDOUT;
    default: return EIO;
  }
}

/* Sets errno if the result of a Winsock call is negative. */
static int checked(int result) {
  if (result < 0) errno = errno_of(WSAGetLastError());
  return result;
}

__attribute__((constructor)) static void start_winsock(void) {
  WSADATA ignored;
  (void)WSAStartup(MAKEWORD(2, 2), &ignored);
}

void os_socket_close(int fd) {
  int before = errno;
  if (fd >= 0) closesocket((SOCKET)fd);
  errno = before;
}

static bool set_nonblocking(int fd, u_long on) {
  return checked(ioctlsocket((SOCKET)fd, (long)FIONBIO, &on)) == 0;
}

static int prepare(SOCKET handle) {
  int fd = checked((int)handle);
  if (fd < 0 || set_nonblocking(fd, 1)) return fd;
  os_socket_close(fd);
  return -1;
}

int os_socket(int family) {
  DWORD flags = WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT;
  return prepare(WSASocketW(family, SOCK_STREAM, 0, NULL, 0, flags));
}

bool os_socket_set_blocking(int fd) { return set_nonblocking(fd, 0); }

void os_shutdown(int fd, int how) { (void)shutdown((SOCKET)fd, how); }

static void set_option(int fd, int level, int name, DWORD value) {
  (void)setsockopt((SOCKET)fd, level, name, (const char *)&value, sizeof value);
}

void os_socket_set_timeouts(int fd, int64_t receive_ms, int64_t send_ms) {
  set_option(fd, SOL_SOCKET, SO_RCVTIMEO, (DWORD)receive_ms);
  set_option(fd, SOL_SOCKET, SO_SNDTIMEO, (DWORD)send_ms);
}

static bool is_wildcard(const struct sockaddr *address) {
  if (address->sa_family == AF_INET6)
    return IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)address)->sin6_addr);
  return ((const struct sockaddr_in *)address)->sin_addr.s_addr == INADDR_ANY;
}

/* SO_REUSEADDR would let two servers share a port here. A restart works without it.
 *
 * Unless a wildcard listener is exclusive, another server can bind 127.0.0.1 and take its local
 * clients. Other listeners aren't exclusive, because open connections can then delay a restart. */
int os_listen(const struct sockaddr *address, size_t size) {
  int fd = os_socket(address->sa_family);
  if (fd < 0) return -1;
  if (is_wildcard(address)) set_option(fd, SOL_SOCKET, SO_EXCLUSIVEADDRUSE, 1);
  if (address->sa_family == AF_INET6) set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (checked(bind((SOCKET)fd, address, (int)size)) == 0 &&
      checked(listen((SOCKET)fd, BACKLOG)) == 0)
    return fd;
  if (errno == EACCES) errno = EADDRINUSE; /* the port is held exclusively, or reserved */
  os_socket_close(fd);
  return -1;
}

int os_accept(int listener, struct sockaddr_storage *peer) {
  int size = sizeof *peer;
  return prepare(accept((SOCKET)listener, (struct sockaddr *)peer, peer ? &size : NULL));
}

int os_connect(int fd, const struct sockaddr *address, size_t size) {
  int result = checked(connect((SOCKET)fd, address, (int)size));
  if (result < 0 && errno == EAGAIN) errno = EINPROGRESS;
  return result;
}

int os_socket_error(int fd) {
  int code = 0, size = sizeof code;
  if (checked(getsockopt((SOCKET)fd, SOL_SOCKET, SO_ERROR, (char *)&code, &size)) != 0)
    return errno;
  return errno_of(code);
}

/* Another process may connect to the listener first, so the peer's address is checked. */
static int accept_from(int listener, uint16_t port) {
  struct pollfd waiting = {.fd = (SOCKET)listener, .events = POLLIN};
  while (os_poll(&waiting, 1, PAIR_TIMEOUT_MS) > 0) {
    struct sockaddr_storage peer;
    const struct sockaddr_in *from = (const struct sockaddr_in *)&peer;
    int fd = os_accept(listener, &peer);
    if (fd < 0) return -1;
    if (ntohs(from->sin_port) == port && ntohl(from->sin_addr.s_addr) == INADDR_LOOPBACK) return fd;
    os_socket_close(fd);
  }
  errno = ETIMEDOUT;
  return -1;
}

bool os_socket_pair(int ends[2]) {
  int listener = os_loopback_listen(0);
  ends[1] = listener < 0 ? -1 : os_loopback_connect(os_socket_port(listener), PAIR_TIMEOUT_MS);
  ends[0] = ends[1] < 0 ? -1 : accept_from(listener, os_socket_port(ends[1]));
  os_socket_close(listener);
  if (ends[0] < 0) os_socket_close(ends[1]);
  return ends[0] >= 0;
}

int os_unix_listen(const char *path) {
  (void)path;
  errno = EAFNOSUPPORT;
  return -1;
}

int os_unix_connect(const char *path) { return os_unix_listen(path); }

int os_peer_pid(int fd) {
  (void)fd;
  return 0;
}

static int at_most_int(size_t size) { return size > INT_MAX ? INT_MAX : (int)size; }

ssize_t os_send(int fd, const void *bytes, size_t size) {
  return checked(send((SOCKET)fd, bytes, at_most_int(size), 0));
}

ssize_t os_recv(int fd, void *bytes, size_t size) {
  return checked(recv((SOCKET)fd, bytes, at_most_int(size), 0));
}

ssize_t os_peek(int fd) { return checked(recv((SOCKET)fd, &(char){0}, 1, MSG_PEEK)); }

/* WSAPoll fails without a valid socket, and marks each ignored entry with POLLNVAL. */
int os_poll(struct pollfd *fds, size_t count, int timeout_ms) {
  bool any = false;
  int ready = 0;
  for (size_t i = 0; i < count; i++) any |= (int)fds[i].fd >= 0;
  if (!any) Sleep(timeout_ms < 0 ? INFINITE : (DWORD)timeout_ms);
  else if (checked(WSAPoll(fds, (ULONG)count, timeout_ms)) < 0) return -1;
  for (size_t i = 0; i < count; i++) {
    if ((int)fds[i].fd < 0) fds[i].revents = 0;
    ready += fds[i].revents != 0;
  }
  return ready;
}

void os_tcp_no_delay(int fd) { set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1); }

void os_tcp_keep_alive(int fd, int idle_s, int interval_s, int count) {
  enum { IDLE = 3, COUNT = 16, INTERVAL = 17 }; /* TCP_KEEP…, which mingw-w64 10 does not define */
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, IDLE, (DWORD)idle_s);
  set_option(fd, IPPROTO_TCP, INTERVAL, (DWORD)interval_s);
  set_option(fd, IPPROTO_TCP, COUNT, (DWORD)count);
}

void os_tcp_send_timeout(int fd, unsigned timeout_ms) {
  enum { MAX_RETRANSMISSION_SECONDS = 5 }; /* TCP_MAXRT, which mingw-w64 10 does not define */
  set_option(fd, IPPROTO_TCP, MAX_RETRANSMISSION_SECONDS, (timeout_ms + 999) / 1000);
}

void os_listener_defer(int listener) { (void)listener; }
void os_listener_reject(int listener) { (void)listener; }
