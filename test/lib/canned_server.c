/*
 * The thread behind canned_server.h.
 */
#include "test/lib/canned_server.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

static void serve_one(struct canned *c, int fd, const char *answer) {
  char octets[8192];
  ssize_t n = recv(fd, octets, sizeof octets, 0);
  if (n > 0) memcpy(c->requests[c->served], octets, n < 255 ? (size_t)n : 255);
  c->served++; /* first, because the client may read the count right after the response */
  if (n > 0 && answer) (void)!send(fd, answer, strlen(answer), MSG_NOSIGNAL);
}

static void *serve(void *user) {
  struct canned *c = user;
  for (int i = 0; i < c->count; i++) {
    int fd = accept(c->listener, NULL, NULL);
    if (fd < 0) break;
    serve_one(c, fd, c->answers[i]);
    close(fd);
  }
  shutdown(c->listener, SHUT_RDWR); /* further requests fail instead of timing out */
  return NULL;
}

void canned_start(struct canned *c) {
  struct sockaddr_in at = {.sin_family = AF_INET};
  socklen_t size = sizeof at;
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  c->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  assert_int_equal(bind(c->listener, (struct sockaddr *)&at, sizeof at), 0);
  assert_int_equal(listen(c->listener, 16), 0);
  assert_int_equal(getsockname(c->listener, (struct sockaddr *)&at, &size), 0);
  c->port = ntohs(at.sin_port);
  snprintf(c->url, sizeof c->url, "http://127.0.0.1:%u", c->port);
  assert_int_equal(pthread_create(&c->thread, NULL, serve, c), 0);
}

void canned_stop(struct canned *c) {
  shutdown(c->listener, SHUT_RDWR);
  pthread_join(c->thread, NULL);
  close(c->listener);
}
