/*
 * Hands writer slots from thread to thread, and runs the leader threads.
 *
 * A slot is a writer session and its batch, and `slots.free` has a bit for each. The thread that clears a bit owns that
 * slot and leads its batches. It then either sets the bit again, or passes the slot directly to a sleeping caller.
 * slots.h explains which threads lead under which load.
 *
 * Rules:
 * - A slot has at most one owner, and only the owner may use or release it.
 * - A thread that releases a slot checks the queue afterwards, and a thread that queues a call checks the slots
 *   afterwards. At least one of them sees the other's change, so no call is stranded.
 * - For the same reason, a leader thread marks itself as idle before it checks the queue for the last time.
 * - Callers leave the leading to leader threads only once there is a thread for every slot.
 *
 * Costs: taking a free slot is a compare-and-swap. Passing it to a caller takes the queue's lock and a wake-up, during
 * which the slot is unused. Leader threads avoid that gap, but every caller then has to sleep, so callers defer to them
 * only from MANY_CALLS active calls.
 */
#include "engine/executor/slots.h"

#include "base/debug_invariant.h"
#include "base/thread.h"
#include "engine/executor/executor.h"
#include "engine/executor/state.h"

/* When a caller hands its slot to a sleeping caller, no batch is assembled until that thread wakes. With this many
 * active calls, the gap is a large part of the time. */
#define MANY_CALLS 8

_Static_assert(SLOTS_MAX < 32, "slots and leaders are bits of a uint32_t");

/* ---- slots ---- */

struct batch *slot_take(struct engine *e) {
  struct slots *s = &executor_of(e)->slots;
  uint32_t free = atomic_load(&s->free);
  while (free) {
    uint32_t bit = free & -free;
    if (atomic_compare_exchange_weak(&s->free, &free, free & ~bit))
      return &s->batches[__builtin_ctz(bit)];
  }
  return NULL;
}

bool slots_all_free(const struct slots *s) { return s->free == (1u << s->count) - 1; }

static uint32_t slot_bit(const struct batch *b) {
  return 1u << (b - executor_of(b->engine)->slots.batches);
}

void slot_note_commit(struct batch *b, bool exclusive) {
  enum { STALLED_AFTER_US = 50000 };
  struct slots *s = &executor_of(b->engine)->slots;
  if (exclusive) s->exclusive_until_us = clock_monotonic_us() + STALLED_AFTER_US;
  s->exclusive = exclusive ? slot_bit(b) : 0;
}

/* If batches can't overlap, two of them cost more than one with all their calls. */
bool slot_defers(struct batch *b) {
  enum { PAUSE_US = 1000 };
  struct slots *s = &executor_of(b->engine)->slots;
  uint32_t busy = s->exclusive & ~s->free & ~slot_bit(b);
  if (!busy || clock_monotonic_us() >= s->exclusive_until_us) return false;
  (void)park_wait(&(struct park){0}, PAUSE_US);
  return true;
}

/* The caller's own call joins the batch that it will lead. */
static bool give_to_caller(struct batch *b) {
  struct call *next = queue_take_sleeper(&executor_of(b->engine)->queue, &b->calls);
  if (!next) return false;
  next->batch = b;
  park_wake(&next->park, WAKE_LEAD);
  return true;
}

void slot_give(struct batch *b) {
  struct engine *e = b->engine;
  struct slots *s = &executor_of(e)->slots;
  DEBUG_INVARIANT(!(s->free & slot_bit(b)));
  do {
    bool by_threads = leaders_lead(e);
    if (!by_threads && give_to_caller(b)) return;
    atomic_fetch_or(&s->free, slot_bit(b));
    if (by_threads) {
      if (executor_of(e)->queue.requests) leaders_wake(e);
      return;
    }
    b = atomic_load(&executor_of(e)->queue.arrivals) ? slot_take(e) : NULL;
  } while (b);
  /* Asynchronous calls have no sleeping caller that could lead. */
  if (executor_of(e)->queue.calls.count) writes_wake(e);
}

/* ---- leader threads ---- */

static void *leader_main(void *user) {
  struct leader *me = user;
  struct engine *e = me->engine;
  struct slots *s = &executor_of(e)->slots;
  uint32_t bit = 1u << (me - s->leaders);
  while (!s->stopping) {
    while (executor_of(e)->queue.requests && executor_lead(e)) {
    }
    atomic_fetch_or(&s->idle_leaders, bit);
    /* A call that arrived just before the bit was set found no idle leader to wake. */
    if (executor_of(e)->queue.requests && s->free && atomic_fetch_and(&s->idle_leaders, ~bit) & bit)
      continue;
    (void)park_wait(&me->park, -1);
  }
  return NULL;
}

void leaders_wake(struct engine *e) {
  struct slots *s = &executor_of(e)->slots;
  if (!s->free) return; /* the next thread to release a slot checks the queue */
  uint32_t idle = atomic_load(&s->idle_leaders);
  while (idle) {
    uint32_t bit = idle & -idle;
    if (!atomic_compare_exchange_weak(&s->idle_leaders, &idle, idle & ~bit)) continue;
    park_wake(&s->leaders[__builtin_ctz(bit)].park, WAKE_LEAD);
    return;
  }
}

static void start(struct engine *e) {
  struct slots *s = &executor_of(e)->slots;
  while (s->leader_count < s->count) {
    struct leader *next = &s->leaders[s->leader_count];
    next->engine = e;
    if (thread_start(&next->thread, NULL, leader_main, next) != 0) return;
    s->leader_count++;
  }
}

static bool complete(const struct slots *s) { return s->leader_count == s->count; }

bool leaders_lead(struct engine *e) {
  struct executor *executor = executor_of(e);
  struct slots *s = &executor->slots;
  if (executor->queue.active_calls < MANY_CALLS || !executor->service.started) return false;
  if (complete(s)) return true;
  if (!atomic_exchange(&s->leaders_wanted, true)) writes_wake(e);
  return false;
}

void leaders_serve(struct engine *e) {
  struct slots *s = &executor_of(e)->slots;
  bool several = s->count > 1 && executor_of(e)->queue.requests >= MANY_REQUESTS;
  if (several || s->leaders_wanted) start(e);
  if (several && complete(s)) leaders_wake(e);
  else executor_drain(e);
}

void leaders_stop(struct engine *e) {
  struct slots *s = &executor_of(e)->slots;
  s->stopping = true;
  for (uint32_t i = 0; i < s->leader_count; i++) {
    park_wake(&s->leaders[i].park, WAKE_LEAD);
    pthread_join(s->leaders[i].thread, NULL);
  }
  s->leader_count = 0;
}
