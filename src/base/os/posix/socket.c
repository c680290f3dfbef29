/*
 * Sockets on Linux and macOS.
 */
#define _GNU_SOURCE /* accept4, O_PATH, struct ucred */
#include "base/os/socket.h"

#include "base/base.h"
#include "base/descriptor.h"
#include "base/os/posix/inherit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>
#ifdef __linux__
#include <linux/filter.h>
#endif

enum { BACKLOG = 1024, PORTABLE_PATH_BYTES = 104 };

static void set_option(int fd, int level, int name, int value) {
  (void)setsockopt(fd, level, name, &value, sizeof value);
}

static int close_and_fail(int fd) {
  int problem = errno;
  if (fd >= 0) close(fd);
  errno = problem;
  return -1;
}

/* Sets the flags that Linux takes when it creates a socket. Call with the inherit lock. */
static int prepare(int fd) {
  if (fd < 0 || fcntl(fd, F_SETFD, FD_CLOEXEC) != 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0)
    return close_and_fail(fd);
#ifdef SO_NOSIGPIPE
  set_option(fd, SOL_SOCKET, SO_NOSIGPIPE, 1);
#endif
  return descriptor_above(fd);
}

int os_socket(int family) {
#ifdef __linux__
  if (!os_is_portable())
    return descriptor_above(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
#endif
  os_inherit_lock();
  int fd = prepare(socket(family, SOCK_STREAM, 0));
  os_inherit_unlock();
  return fd;
}

bool os_socket_pair(int ends[2]) {
  os_inherit_lock();
  bool created = socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0;
  for (int i = 0; i < 2; i++) ends[i] = created ? prepare(ends[i]) : -1;
  os_inherit_unlock();
  if (ends[0] >= 0 && ends[1] >= 0) return true;
  for (int i = 0; i < 2; i++) (void)close_and_fail(ends[i]);
  return false;
}

void os_socket_close(int fd) { close(fd); }

void os_shutdown(int fd, int how) { (void)shutdown(fd, how); }

bool os_socket_set_blocking(int fd) { return fcntl(fd, F_SETFL, 0) == 0; }

static void set_timeout(int fd, int name, int64_t ms) {
  struct timeval limit = {ms / 1000, (suseconds_t)(ms % 1000 * 1000)};
  (void)setsockopt(fd, SOL_SOCKET, name, &limit, sizeof limit);
}

void os_socket_set_timeouts(int fd, int64_t receive_ms, int64_t send_ms) {
  set_timeout(fd, SO_RCVTIMEO, receive_ms);
  set_timeout(fd, SO_SNDTIMEO, send_ms);
}

int os_listen(const struct sockaddr *address, size_t size) {
  int fd = os_socket(address->sa_family);
  if (fd < 0) return -1;
  set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (bind(fd, address, (socklen_t)size) == 0 && listen(fd, BACKLOG) == 0) return fd;
  return close_and_fail(fd);
}

int os_accept(int listener, struct sockaddr_storage *peer) {
  struct sockaddr_storage ignored;
  struct sockaddr *address = (struct sockaddr *)(peer ? peer : &ignored);
  socklen_t size = sizeof ignored;
#ifdef __linux__
  if (!os_is_portable())
    return descriptor_above(accept4(listener, address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
#endif
  os_inherit_lock();
  int fd = prepare(accept(listener, address, &size));
  os_inherit_unlock();
  return fd;
}

int os_connect(int fd, const struct sockaddr *address, size_t size) {
  return connect(fd, address, (socklen_t)size);
}

int os_socket_error(int fd) {
  int problem = 0;
  socklen_t size = sizeof problem;
  return getsockopt(fd, SOL_SOCKET, SO_ERROR, &problem, &size) == 0 ? problem : errno;
}

/* ---- Unix sockets ---- */

/* Linux reaches a long path through a descriptor of its folder, which the caller must close. */
static bool unix_address(const char *path, struct sockaddr_un *out, int *folder) {
  size_t len = strlen(path);
  *out = (struct sockaddr_un){.sun_family = AF_UNIX};
  *folder = -1;
  if (len < (os_is_portable() ? PORTABLE_PATH_BYTES : sizeof out->sun_path)) {
    memcpy(out->sun_path, path, len + 1);
    return true;
  }
#ifdef __linux__
  char parent[PATH_MAX];
  const char *slash = strrchr(path, '/');
  if (!os_is_portable() && slash && slash != path && (size_t)(slash - path) < sizeof parent) {
    snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
    *folder = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (*folder < 0) return false;
    int n = snprintf(out->sun_path, sizeof out->sun_path, "/proc/self/fd/%d%s", *folder, slash);
    if (n > 0 && (size_t)n < sizeof out->sun_path) return true;
    close(*folder);
  }
#endif
  errno = ENAMETOOLONG;
  return false;
}

static int unix_socket(const char *path, bool (*use)(int fd, const struct sockaddr_un *)) {
  struct sockaddr_un address;
  int folder;
  if (!unix_address(path, &address, &folder)) return -1;
  int fd = os_socket(AF_UNIX);
  if (fd >= 0 && !use(fd, &address)) fd = close_and_fail(fd);
  (void)close_and_fail(folder);
  return fd;
}

/* Any other kind of file stays. */
static bool remove_stale_socket(const char *path) {
  struct stat st;
  if (lstat(path, &st) != 0) return errno == ENOENT;
  if (S_ISSOCK(st.st_mode)) return unlink(path) == 0 || errno == ENOENT;
  errno = EEXIST;
  return false;
}

/* macOS rejects fchmod on a socket. Connections fail until listen(), so chmod comes early enough. */
static bool listen_at(int fd, const struct sockaddr_un *address) {
  return remove_stale_socket(address->sun_path) && (os_is_portable() || fchmod(fd, 0600) == 0) &&
         bind(fd, (const struct sockaddr *)address, sizeof *address) == 0 &&
         (!os_is_portable() || chmod(address->sun_path, 0600) == 0) && listen(fd, BACKLOG) == 0;
}

static bool connect_to(int fd, const struct sockaddr_un *address) {
  return connect(fd, (const struct sockaddr *)address, sizeof *address) == 0;
}

int os_unix_listen(const char *path) { return unix_socket(path, listen_at); }
int os_unix_connect(const char *path) { return unix_socket(path, connect_to); }

int os_peer_pid(int fd) {
#ifdef __linux__
  struct ucred peer = {0};
  socklen_t size = sizeof peer;
  return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 ? peer.pid : 0;
#else
  pid_t pid = 0;
  socklen_t size = sizeof pid;
  return getsockopt(fd, SOL_LOCAL, LOCAL_PEERPID, &pid, &size) == 0 ? pid : 0;
#endif
}

/* ---- data ---- */

#ifdef SO_NOSIGPIPE
#define SEND_FLAGS 0
#else
#define SEND_FLAGS MSG_NOSIGNAL
#endif

ssize_t os_send(int fd, const void *bytes, size_t size) {
  ssize_t sent;
  do sent = send(fd, bytes, size, SEND_FLAGS);
  while (sent < 0 && errno == EINTR);
  return sent;
}

ssize_t os_recv(int fd, void *bytes, size_t size) {
  ssize_t got;
  do got = recv(fd, bytes, size, 0);
  while (got < 0 && errno == EINTR);
  return got;
}

ssize_t os_peek(int fd) {
  char byte;
  return recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
}

int os_poll(struct pollfd *fds, size_t count, int timeout_ms) {
  return poll(fds, (nfds_t)count, timeout_ms);
}

/* ---- options ---- */

void os_tcp_no_delay(int fd) { set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1); }

void os_tcp_keep_alive(int fd, int idle_s, int interval_s, int count) {
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
#ifdef __linux__
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, idle_s);
#else
  set_option(fd, IPPROTO_TCP, TCP_KEEPALIVE, idle_s);
#endif
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, interval_s);
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, count);
}

void os_tcp_send_timeout(int fd, unsigned timeout_ms) {
#ifdef __linux__
  set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, (int)timeout_ms);
#else
  set_option(fd, IPPROTO_TCP, TCP_RXT_CONNDROPTIME, (int)((timeout_ms + 999) / 1000));
#endif
}

void os_listener_defer(int listener) {
  (void)listener;
#ifdef __linux__
  if (os_is_portable()) return;
  struct sock_filter no_syn[] = {BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 13), /* the flags of TCP */
                                 BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 0x02, 0, 1),
                                 BPF_STMT(BPF_RET | BPF_K, 0),
                                 BPF_STMT(BPF_RET | BPF_K, UINT32_MAX)};
  struct sock_fprog program = {ARRAY_LEN(no_syn), no_syn};
  (void)setsockopt(listener, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program);
#endif
}

/* macOS cannot shut down a listener, so an unbound socket takes over its descriptor. */
void os_listener_reject(int listener) {
  if (!os_is_portable()) {
    os_shutdown(listener, SHUT_RD);
    return;
  }
  int unbound = os_socket(AF_UNIX);
  if (unbound < 0) return;
  os_inherit_lock();
  if (dup2(unbound, listener) >= 0) (void)fcntl(listener, F_SETFD, FD_CLOEXEC);
  os_inherit_unlock();
  close(unbound);
}
