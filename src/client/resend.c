/*
 * Sends a lease renewal again while it is unanswered, so that a silent server costs no lease.
 *
 * The earlier connections stay open, because the server may only be slow.
 */
#include "base/os/socket.h"
#include "client/impl.h"

enum { COPIES_MAX = 16 };

struct copies {
  struct channel channels[COPIES_MAX]; /* the first is the original request */
  size_t count;
};

static int64_t now_ms(void) { return clock_monotonic_us() / 1000; }

/* A readable socket may only have a TLS session ticket. A closed connection counts as a response. */
static bool has_responded(const struct channel *channel, struct buffer *received) {
  char bytes[1024];
  long count = channel_read(channel, bytes, sizeof bytes);
  if (count > 0) buffer_append(received, bytes, (size_t)count);
  return count != IO_WANTS_READ && count != IO_WANTS_WRITE;
}

static bool await_response(const struct copies *copies, int64_t until, struct buffer *received,
                           size_t *winner) {
  struct pollfd polled[COPIES_MAX];
  for (;;) {
    for (size_t i = 0; i < copies->count; i++) {
      polled[i] = (struct pollfd){.fd = copies->channels[i].fd, .events = POLLIN};
      if (!has_responded(&copies->channels[i], received)) continue;
      *winner = i;
      return true;
    }
    int64_t left_ms = until - now_ms();
    if (left_ms <= 0) return false;
    (void)os_poll(polled, copies->count, (int)left_ms);
  }
}

int64_t resend_deadline(int periods, int64_t until) {
  int64_t due = now_ms() + (int64_t)periods * RESEND_MS;
  return due < until ? due : until;
}

void resend_until_response(struct client *c, struct ff_str request, int64_t until,
                           struct channel *channel, struct buffer *received) {
  struct copies copies = {{*channel}, 1};
  size_t winner = 0;
  int64_t due = resend_deadline(1, until);
  while (!await_response(&copies, due, received, &winner) && due < until) {
    due = resend_deadline(1, until);
    if (copies.count == COPIES_MAX) channel_close(&copies.channels[--copies.count]);
    if (transport_send_copy(c, request, due, &copies.channels[copies.count])) copies.count++;
  }
  *channel = copies.channels[winner];
  for (size_t i = 0; i < copies.count; i++)
    if (i != winner) channel_close(&copies.channels[i]);
  if (winner == 0) return;
  pthread_mutex_lock(&c->lock);
  transport_drop_idle(c); /* they may lead to the same silent server */
  pthread_mutex_unlock(&c->lock);
}
