/*
 * A loopback server for client tests that sends one prepared response on each connection.
 */
#ifndef TEST_LIB_CANNED_SERVER_H
#define TEST_LIB_CANNED_SERVER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#define WHO "{\"family\":\"memory\",\"version\":\"0\",\"stage\":\"x\",\"supports\":{}}"

#define ANSWER(status, body, len) \
  "HTTP/1.1 " status "\r\nContent-Length: " len "\r\nConnection: close\r\n\r\n" body

struct canned {
  int listener;
  pthread_t thread;
  char url[64];
  const char *answers[8]; /* one per connection; NULL closes it without a response */
  int count;
  atomic_int served;
  uint16_t port;
  char requests[8][256]; /* the start of each request */
};

void canned_start(struct canned *);
void canned_stop(struct canned *);

#endif
