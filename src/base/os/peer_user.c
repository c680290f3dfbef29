/*
 * See peer_user.h. A sock_diag request that names both addresses is one lookup in the kernel's hash table, whereas
 * /proc/net/tcp lists every socket.
 */
#include "base/os/peer_user.h"

#include "base/os/socket.h"

#include <errno.h>
#include <stdio.h>

#ifdef __linux__
#include "base/descriptor.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <stdlib.h>
#include <string.h>

/* The kernel's TCP states. The C library declares them only with extensions. */
enum { STATE_ESTABLISHED = 1, STATE_FIN_WAIT1 = 4, STATE_FIN_WAIT2 = 5, STATE_LISTEN = 10 };

int os_peer_lookup_open(void) {
  int type = SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
  return descriptor_above(socket(AF_NETLINK, type, NETLINK_SOCK_DIAG));
}

void os_peer_lookup_close(int lookup) {
  if (lookup >= 0) close(lookup);
}

static void copy_endpoint(const struct sockaddr_storage *from, __be32 address[4], __be16 *port) {
  const struct sockaddr_in *ipv4 = (const struct sockaddr_in *)from;
  const struct sockaddr_in6 *ipv6 = (const struct sockaddr_in6 *)from;
  if (from->ss_family == AF_INET6) {
    memcpy(address, &ipv6->sin6_addr, sizeof ipv6->sin6_addr);
    *port = ipv6->sin6_port;
  } else {
    memcpy(address, &ipv4->sin_addr, sizeof ipv4->sin_addr);
    *port = ipv4->sin_port;
  }
}

/* Finds the socket with these addresses, or else a listener on its own address. The kernel queues its one response
 * before send() returns. */
static bool find_socket(int lookup, const struct sockaddr_storage *own,
                        const struct sockaddr_storage *remote, struct inet_diag_msg *found) {
  struct {
    struct nlmsghdr header;
    struct inet_diag_req_v2 body;
  } request = {{.nlmsg_len = sizeof request,
                .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                .nlmsg_flags = NLM_F_REQUEST},
               {.sdiag_family = (__u8)own->ss_family,
                .sdiag_protocol = IPPROTO_TCP,
                .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
  struct {
    struct nlmsghdr header;
    struct inet_diag_msg body;
  } response;
  struct inet_diag_sockid *id = &request.body.id;
  copy_endpoint(own, id->idiag_src, &id->idiag_sport);
  copy_endpoint(remote, id->idiag_dst, &id->idiag_dport);
  if (os_send(lookup, &request, sizeof request) != (ssize_t)sizeof request ||
      os_recv(lookup, &response, sizeof response) != (ssize_t)sizeof response ||
      response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
    return false;
  *found = response.body;
  return found->id.idiag_sport == id->idiag_sport && found->id.idiag_dport == id->idiag_dport;
}

bool os_peer_lookup_works(void) {
  struct sockaddr_storage own = {0};
  const struct sockaddr_storage unconnected = {.ss_family = AF_INET};
  socklen_t size = sizeof own;
  struct inet_diag_msg found;
  int lookup = os_peer_lookup_open(), listener = os_loopback_listen(0);
  bool works = lookup >= 0 && listener >= 0 &&
               getsockname(listener, (struct sockaddr *)&own, &size) == 0 &&
               find_socket(lookup, &own, &unconnected, &found) && found.idiag_state == STATE_LISTEN;
  if (listener >= 0) os_socket_close(listener);
  os_peer_lookup_close(lookup);
  return works;
}

bool os_peer_is_own_user_or_root(int lookup, int connection) {
  struct sockaddr_storage server = {0}, client = {0};
  socklen_t server_size = sizeof server, client_size = sizeof client;
  struct inet_diag_msg found;
  if (getsockname(connection, (struct sockaddr *)&server, &server_size) != 0 ||
      getpeername(connection, (struct sockaddr *)&client, &client_size) != 0 ||
      !find_socket(lookup, &client, &server, &found))
    return false;
  bool is_connected = found.idiag_state == STATE_ESTABLISHED ||
                      found.idiag_state == STATE_FIN_WAIT1 || found.idiag_state == STATE_FIN_WAIT2;
  /* A closed socket has no inode, and the kernel can report root as its owner. */
  if (!is_connected || !found.idiag_inode) return false;
  return found.idiag_uid == 0 || found.idiag_uid == geteuid();
}

/* getpwuid() would load the C library's NSS modules, which a static program can't do. */
void os_describe_own_user(char *out, size_t size) {
  char line[1024];
  FILE *users = fopen("/etc/passwd", "re");
  (void)snprintf(out, size, "%lu", (unsigned long)geteuid());
  while (users && fgets(line, sizeof line, users)) {
    const char *name_end = strchr(line, ':');
    const char *password_end = name_end ? strchr(name_end + 1, ':') : NULL;
    if (!password_end || strtoul(password_end + 1, NULL, 10) != geteuid()) continue;
    (void)snprintf(out, size, "%.*s", (int)(name_end - line), line);
    break;
  }
  if (users) (void)fclose(users);
}

#else

int os_peer_lookup_open(void) {
  errno = ENOSYS;
  return -1;
}

void os_peer_lookup_close(int lookup) { (void)lookup; }

bool os_peer_lookup_works(void) { return false; }

bool os_peer_is_own_user_or_root(int lookup, int connection) {
  (void)lookup, (void)connection;
  return false;
}

void os_describe_own_user(char *out, size_t size) { (void)snprintf(out, size, "unknown"); }

#endif
