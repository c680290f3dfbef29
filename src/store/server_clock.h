/*
 * A server's clock, told from the last time it was read.
 *
 * Never ahead of it: what was read has travelled since. Any thread; a guess that falls between the two
 * halves of a reading is off by what the server's clock and ours have drifted since the reading before.
 */
#ifndef STORE_SERVER_CLOCK_H
#define STORE_SERVER_CLOCK_H

#include "base/base.h"

#include <stdatomic.h>

#define SERVER_CLOCK_GOOD_MS 10000

struct server_clock {
  _Atomic int64_t ahead_us; /* the server's time minus the time since boot here */
  _Atomic int64_t read_at;  /* ms since boot; 0 = never */
};

static inline void server_clock_read(struct server_clock *c, int64_t server_ms) {
  int64_t at_us = clock_boot_us();
  atomic_store(&c->ahead_us, server_ms * 1000 - at_us);
  atomic_store(&c->read_at, at_us / 1000);
}

/* For a reading that was requested at `sent_us` (since boot). A slow response, such as that of a commit, would set the
 * estimate back. So this keeps a later estimate, unless the reading contradicts it. */
static inline void server_clock_refine(struct server_clock *c, int64_t server_ms, int64_t sent_us) {
  int64_t at_us = clock_boot_us(), ahead_us = atomic_load(&c->ahead_us);
  bool fits = server_ms * 1000 <= at_us + ahead_us && sent_us + ahead_us < (server_ms + 1) * 1000;
  if (fits) atomic_store(&c->read_at, at_us / 1000);
  else server_clock_read(c, server_ms);
}

static inline void server_clock_forget(struct server_clock *c) { atomic_store(&c->read_at, 0); }

/* False: it was not read for too long. */
static inline bool server_clock_guess(const struct server_clock *c, int64_t *server_ms) {
  int64_t at_us = clock_boot_us(), read_at = atomic_load(&c->read_at);
  *server_ms = (at_us + atomic_load(&c->ahead_us)) / 1000;
  return read_at && at_us / 1000 - read_at <= SERVER_CLOCK_GOOD_MS;
}

#endif
