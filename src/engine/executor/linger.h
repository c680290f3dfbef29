/*
 * Delays a small batch on a distant store until the callers of the previous batch have made their next calls.
 *
 * A worker usually calls again as soon as it has a response. If the next batch started at once, those calls would just
 * miss it and wait for all of its round trips. See doc/internals/batching.md. Any thread may call these functions.
 */
#ifndef ENGINE_EXECUTOR_LINGER_H
#define ENGINE_EXECUTOR_LINGER_H

#include <stdint.h>

struct batch_linger {
  _Atomic int64_t commit_us; /* the shortest recent commit, which is about one round trip */
  _Atomic int64_t until_us;  /* monotonic */
  _Atomic uint32_t requests; /* the wait ends early when this many are queued */
  _Atomic uint32_t misses;   /* consecutive waits during which no call arrived */
  _Atomic uint32_t skips;    /* batches that won't wait, because of those misses */
};

/* Call it before the callers get their responses. `queued` requests are already waiting for the next batch. */
void linger_note_commit(struct batch_linger *, int64_t began_us, int64_t now_us,
                        uint32_t answered, uint32_t queued);
/* How much longer a batch of `queued` requests should wait at most. */
int64_t linger_remaining_us(const struct batch_linger *, int64_t now_us, uint32_t queued);
void linger_note_arrivals(struct batch_linger *, uint32_t arrivals);

/* Blocks for as long as linger_remaining_us says, and notes the arrivals. */
void linger_wait(struct batch_linger *, const _Atomic uint32_t *queued);

#endif
