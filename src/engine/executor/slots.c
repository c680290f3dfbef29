/*
 * Who leads: slots change hands, leader threads start, sleep and stop. Never looks into a batch.
 *
 * Whoever gives a slot up looks at the queue afterwards, and whoever adds to the queue looks at the slots afterwards:
 * one of the two sees the other, so nothing is left lying.
 */
#include "engine/impl.h"

#include "base/thread.h"

/* A caller that leads hands its slot to one of those who sleep, and until that one is awake nobody puts a batch
 * together: with so many calls at work that is a good part of the time. */
#define MANY_CALLS 8

/* ---- slots ---- */

struct batch *slot_take(struct engine *e) {
  struct slots *s = &e->slots;
  uint32_t free = atomic_load(&s->free);
  while (free) {
    uint32_t bit = free & -free;
    if (atomic_compare_exchange_weak(&s->free, &free, free & ~bit))
      return &s->batches[__builtin_ctz(bit)];
  }
  return NULL;
}

bool slots_all_free(const struct slots *s) { return s->free == (1u << s->count) - 1; }

static uint32_t slot_bit(const struct batch *b) { return 1u << (b - b->engine->slots.batches); }

void slot_note_commit(struct batch *b, bool exclusive) {
  enum { STALLED_AFTER_US = 50000 };
  struct slots *s = &b->engine->slots;
  if (exclusive) s->exclusive_until_us = clock_monotonic_us() + STALLED_AFTER_US;
  s->exclusive = exclusive ? slot_bit(b) : 0;
}

/* If batches can't overlap, two of them cost more than one with all their calls. */
bool slot_defers(struct batch *b) {
  enum { PAUSE_US = 1000 };
  struct slots *s = &b->engine->slots;
  uint32_t busy = s->exclusive & ~s->free & ~slot_bit(b);
  if (!busy || clock_monotonic_us() >= s->exclusive_until_us) return false;
  (void)park_wait(&(struct park){0}, PAUSE_US);
  return true;
}

/* Its own call is in the batch it is going to lead. */
static bool give_to_caller(struct batch *b) {
  struct call *next = queue_take_sleeper(&b->engine->queue, &b->calls);
  if (!next) return false;
  next->batch = b;
  park_wake(&next->park, WAKE_LEAD);
  return true;
}

void slot_give(struct batch *b) {
  struct engine *e = b->engine;
  struct slots *s = &e->slots;
  do {
    bool by_threads = leaders_lead(e);
    if (!by_threads && give_to_caller(b)) return;
    atomic_fetch_or(&s->free, slot_bit(b));
    if (by_threads) {
      if (e->queue.requests) leaders_wake(e);
      return;
    }
    b = atomic_load(&e->queue.arrivals) ? slot_take(e) : NULL;
  } while (b);
  /* Asynchronous calls have nobody who sleeps for them. */
  if (e->queue.calls.count) writes_wake(e);
}

/* ---- leader threads ---- */

static void *leader_main(void *user) {
  struct leader *me = user;
  struct engine *e = me->engine;
  struct slots *s = &e->slots;
  uint32_t bit = 1u << (me - s->leaders);
  while (!s->stopping) {
    while (e->queue.requests && executor_lead(e)) {
    }
    atomic_fetch_or(&s->idle_leaders, bit);
    /* What came in between found nobody to wake. */
    if (e->queue.requests && s->free && atomic_fetch_and(&s->idle_leaders, ~bit) & bit) continue;
    (void)park_wait(&me->park, -1);
  }
  return NULL;
}

void leaders_wake(struct engine *e) {
  struct slots *s = &e->slots;
  if (!s->free) return; /* whoever gives one up sees to it */
  uint32_t idle = atomic_load(&s->idle_leaders);
  while (idle) {
    uint32_t bit = idle & -idle;
    if (!atomic_compare_exchange_weak(&s->idle_leaders, &idle, idle & ~bit)) continue;
    park_wake(&s->leaders[__builtin_ctz(bit)].park, WAKE_LEAD);
    return;
  }
}

static void start(struct engine *e) {
  struct slots *s = &e->slots;
  while (s->leader_count < s->count) {
    struct leader *next = &s->leaders[s->leader_count];
    next->engine = e;
    if (thread_start(&next->thread, NULL, leader_main, next) != 0) return;
    s->leader_count++;
  }
}

static bool complete(const struct slots *s) { return s->leader_count == s->count; }

bool leaders_lead(struct engine *e) {
  struct slots *s = &e->slots;
  if (e->queue.active_calls < MANY_CALLS || !e->service.started) return false;
  if (complete(s)) return true;
  if (!atomic_exchange(&s->leaders_wanted, true)) writes_wake(e);
  return false;
}

void leaders_serve(struct engine *e) {
  struct slots *s = &e->slots;
  bool several = s->count > 1 && e->queue.requests >= MANY_REQUESTS;
  if (several || s->leaders_wanted) start(e);
  if (several && complete(s)) leaders_wake(e);
  else executor_drain(e);
}

void leaders_stop(struct engine *e) {
  struct slots *s = &e->slots;
  s->stopping = true;
  for (uint32_t i = 0; i < s->leader_count; i++) {
    park_wake(&s->leaders[i].park, WAKE_LEAD);
    pthread_join(s->leaders[i].thread, NULL);
  }
  s->leader_count = 0;
}
