/*
 * A store_time turns readings of a clock that can be set into a time that is safe for leases and delays (time.h).
 *
 * It holds two offsets from this machine's time since boot: clock_base predicts the store's clock, and time_base gives
 * the store's time. Each reading was taken at some point between a request and its response. It is compared with the
 * prediction for that whole interval, so network latency is not mistaken for a change of the clock.
 *
 * Rules:
 * - A small deviation is drift, and moves both offsets. A large one is a step, and moves only clock_base, so the time
 *   continues smoothly. The threshold is TIME_STEP_MS plus a thousandth of the time since the last reading.
 * - A reading that was requested before the latest step can't cause another step, because it may show the old clock.
 * - store_time_read never returns less than it did before. Only store_time_begin and store_time_agree can move the time
 *   back, the latter if the stored offset differs from ours by more than TIME_STEP_MS.
 * - A thread that oversleeps or is held up, an outage of the store, and such a correction all count as standstills,
 *   during which workers may have been unable to renew their leases (lease_over_at).
 * - An injected clock (`given`) has no steps or drift. It is only kept from going back.
 *
 * Costs: no locks, allocations or system calls. A typical reading is a few atomic loads, and a compare-and-swap if the
 * millisecond has changed.
 */
#include "store/time.h"

_Static_assert(TIME_OUTAGE_MAX_MS > 1000 + TIME_STILL_MS, "a capped outage is still a standstill");

static int64_t size_of(int64_t ms) { return ms < 0 ? -ms : ms; }

static int64_t time_at(struct store_time *t, int64_t now) {
  int64_t told = atomic_load(&t->told);
  while (now > told)
    if (atomic_compare_exchange_weak(&t->told, &told, now)) return now;
  return told;
}

/* A standstill protects a lease for at most twice its own duration: see lease_over_at. */
static void note_long_still(struct store_time *t, int64_t still_ms, int64_t now) {
  int64_t long_ms = atomic_load(&t->long_still_ms);
  if (still_ms < long_ms && now < atomic_load(&t->long_awake_from) + 2 * long_ms) return;
  atomic_store(&t->long_still_ms, still_ms);
  atomic_store(&t->long_awake_from, now);
}

/* A short standstill on a busy machine must not replace a long one from which workers are still recovering. */
static void note_still(struct store_time *t, int64_t still_ms, int64_t now) {
  int64_t before_ms = atomic_load(&t->still_ms);
  note_long_still(t, still_ms, now);
  if (still_ms < before_ms / 8 && now < atomic_load(&t->awake_from) + before_ms) return;
  atomic_store(&t->still_ms, still_ms);
  atomic_store(&t->awake_from, now);
}

/* The first thread to notice that the sleeper is overdue records the standstill. */
static void detect_oversleep(struct store_time *t, int64_t boot_ms) {
  int64_t by = atomic_load(&t->look_by), late_ms = boot_ms - by;
  if (!by || late_ms <= TIME_STILL_MS) return;
  if (atomic_compare_exchange_strong(&t->look_by, &by, 0))
    note_still(t, late_ms, store_time_at(t, boot_ms));
}

/* No worker could renew its lease while the store was unreachable, so an outage counts as a
 * standstill. `read_at` lags by up to a second, which is not an outage. The time since the last
 * reading may be mostly idle time, so it is capped: a very long standstill hides the next ones. */
static void note_outage(struct store_time *t, int64_t since_read_ms, int64_t boot_ms) {
  if (!atomic_load(&t->unreachable)) return;
  if (since_read_ms > TIME_OUTAGE_MAX_MS) since_read_ms = TIME_OUTAGE_MAX_MS;
  if (since_read_ms > 1000 + TIME_STILL_MS) note_still(t, since_read_ms, store_time_at(t, boot_ms));
  atomic_store(&t->unreachable, false);
}

static void note_step(struct store_time *t, int64_t step_ms, int64_t boot_ms) {
  atomic_store(&t->step_ms, step_ms);
  atomic_store(&t->step_time, store_time_at(t, boot_ms));
}

int64_t store_time_read(struct store_time *t, int64_t clock_ms, int64_t asked_ms,
                        int64_t answered_ms) {
  if (t->given) return time_at(t, clock_ms);
  int64_t from = asked_ms - 1, to = answered_ms + 1, last = atomic_load(&t->read_at);
  if (!last) {
    atomic_store(&t->clock_base, clock_ms - answered_ms);
    atomic_store(&t->time_base, clock_ms - answered_ms);
  }
  note_outage(t, last ? answered_ms - last : 0, answered_ms);
  if (!last || answered_ms > last + 1000) atomic_store(&t->read_at, answered_ms);
  detect_oversleep(t, answered_ms);
  int64_t base = atomic_load(&t->clock_base);
  for (;;) {
    int64_t at = clock_ms - base, beyond = at > to ? at - to : at < from ? at - from : 0;
    if (!beyond) break;
    bool step = size_of(beyond) > TIME_STEP_MS + (to - last) / 1000;
    if (step && from <= atomic_load(&t->stepped_at)) return time_at(t, store_time_at(t, asked_ms));
    if (step) {
      atomic_store(&t->stepped_at, to);
      beyond = at - (asked_ms + answered_ms) / 2;
    }
    if (!atomic_compare_exchange_weak(&t->clock_base, &base, base + beyond)) continue;
    base += beyond;
    if (step) note_step(t, beyond, answered_ms);
    else atomic_fetch_add(&t->time_base, beyond);
  }
  return time_at(t, clock_ms - base + atomic_load(&t->time_base));
}

int64_t store_time_at(const struct store_time *t, int64_t boot_ms) {
  return boot_ms + atomic_load(&t->time_base);
}

bool store_time_has_reached(struct store_time *t, int64_t time, int64_t boot_ms) {
  if (!t->given && time <= store_time_at(t, boot_ms)) (void)time_at(t, time);
  return time <= atomic_load(&t->told);
}

int64_t store_time_ahead(const struct store_time *t) {
  return atomic_load(&t->clock_base) - atomic_load(&t->time_base);
}

static void move(struct store_time *t, int64_t ahead, int64_t boot_ms) {
  atomic_store(&t->time_base, atomic_load(&t->clock_base) - ahead);
  atomic_store(&t->told, store_time_at(t, boot_ms));
}

void store_time_begin(struct store_time *t, int64_t ahead, int64_t latest, int64_t boot_ms) {
  if (t->given) return;
  move(t, ahead, boot_ms);
  int64_t back = latest - store_time_at(t, boot_ms);
  if (back <= TIME_STEP_MS) {
    (void)time_at(t, latest);
    return;
  }
  back++; /* the stored times must be strictly earlier */
  move(t, ahead - back, boot_ms);
  note_step(t, -back, boot_ms);
}

void store_time_agree(struct store_time *t, int64_t ahead, int64_t boot_ms) {
  int64_t ahead_before = store_time_ahead(t), told = atomic_load(&t->told);
  if (t->given || ahead == ahead_before) return;
  bool near = size_of(ahead - ahead_before) <= TIME_STEP_MS;
  move(t, ahead, boot_ms);
  if (near) (void)time_at(t, told);
  else note_still(t, size_of(ahead_before - ahead), store_time_at(t, boot_ms));
}

void store_time_sleeps(struct store_time *t, int64_t boot_ms, int64_t for_ms) {
  if (!t->given) atomic_store(&t->look_by, for_ms < 0 ? 0 : boot_ms + for_ms);
}

void store_time_wakes(struct store_time *t, int64_t boot_ms) {
  detect_oversleep(t, boot_ms);
  if (!t->given) atomic_store(&t->look_by, boot_ms); /* its next work may be stalled too */
}

void store_time_held_up(struct store_time *t, int64_t since_boot_ms, int64_t boot_ms) {
  int64_t busy_ms = boot_ms - since_boot_ms;
  if (!t->given && busy_ms > TIME_STILL_MS) note_still(t, busy_ms, store_time_at(t, boot_ms));
}
