/*
 * Delays small batches on a distant store: see linger.h.
 */
#include "engine/executor/linger.h"

#include "base/base.h"
#include "base/park.h"

enum {
  DISTANT_COMMIT_US = 4000, /* below this, few callers can respond within the wait */
  FULL_BATCH = 8,           /* this many requests are worth a transaction, and get a second slot */
  WAIT_MAX_US = 20000,
  MISSES_MAX = 6,
  POLLS_PER_COMMIT = 32
};

void linger_note_commit(struct batch_linger *l, int64_t began_us, int64_t now_us, uint32_t answered,
                        uint32_t queued) {
  int64_t commit_us = now_us - began_us, ceiling_us = l->commit_us + l->commit_us / 4;
  if (ceiling_us && commit_us > ceiling_us) commit_us = ceiling_us;
  l->commit_us = commit_us;
  uint32_t skips = l->skips;
  if (skips) l->skips = skips - 1;
  if (skips || commit_us < DISTANT_COMMIT_US) return;
  int64_t wait_us = commit_us / 2;
  l->requests = queued + answered < FULL_BATCH ? queued + answered : FULL_BATCH;
  l->until_us = now_us + (wait_us < WAIT_MAX_US ? wait_us : WAIT_MAX_US);
}

int64_t linger_remaining_us(const struct batch_linger *l, int64_t now_us, uint32_t queued) {
  int64_t remaining_us = l->until_us - now_us;
  return queued && queued < l->requests && remaining_us > 0 ? remaining_us : 0;
}

void linger_note_arrivals(struct batch_linger *l, uint32_t arrivals) {
  uint32_t misses = arrivals ? 0 : l->misses + 1;
  if (misses > MISSES_MAX) misses = MISSES_MAX;
  l->misses = misses;
  l->skips = misses ? (1u << (misses - 1)) - 1 : 0;
}

void linger_wait(struct batch_linger *l, const _Atomic uint32_t *queued) {
  uint32_t before = *queued, count = before;
  int64_t remaining_us = linger_remaining_us(l, clock_monotonic_us(), count);
  if (!remaining_us) return;
  struct park park = {0};
  while (remaining_us) {
    int64_t poll_us = l->commit_us / POLLS_PER_COMMIT;
    (void)park_wait(&park, poll_us < remaining_us ? poll_us : remaining_us);
    count = *queued;
    remaining_us = linger_remaining_us(l, clock_monotonic_us(), count);
  }
  if (count >= before) linger_note_arrivals(l, count - before); /* or another slot took them */
}
