/*
 * The history of claims (claim_history.h), as hash tables in which a new entry replaces an old one.
 */
#include "engine/executor/claim_history.h"

#include <pthread.h>
#include <stdlib.h>

enum {
  HINT_SLOTS = 256,
  TURN_SLOTS = 4096,
  HINTS_MAX = 1024,
  WAIT_BUCKETS = 512,
  WAITS_PER_BUCKET = 8
};

struct hint_slot {
  uint64_t identity;
  struct claim_hints hints;
  struct arena arena;
};

struct history_tables {
  struct claim_history base;
  pthread_mutex_t lock; /* no other lock is taken while it is held */
  struct hint_slot hints[HINT_SLOTS];
  struct buffer orders[HINT_SLOTS]; /* of hashes, which the reader checks */
  struct claim_turn turns[TURN_SLOTS];
  struct share_wait waits[WAIT_BUCKETS][WAITS_PER_BUCKET];
};

static struct claim_hints copy_hints(const struct claim_hints *hints, struct arena *arena) {
  struct claim_hints copy = *hints;
  copy.sources.count = copy.sources.capacity = 0;
  for (uint32_t i = 0; i < hints->sources.count && i < HINTS_MAX; i++) {
    struct source_hint hint = hints->sources.items[i];
    hint.line = ready_line_copy(&hint.line, arena);
    hint.queue = arena_text(arena, hint.queue);
    VEC_PUSH(arena, copy.sources, hint);
  }
  return copy;
}

static struct claim_hints read_hints(struct claim_history *base, uint64_t identity,
                                     struct arena *arena) {
  struct history_tables *history = (struct history_tables *)base;
  const struct hint_slot *slot = &history->hints[identity % HINT_SLOTS];
  struct claim_hints hints = {.was_full = false};
  pthread_mutex_lock(&history->lock);
  if (slot->identity == identity) hints = copy_hints(&slot->hints, arena);
  pthread_mutex_unlock(&history->lock);
  return hints;
}

static struct claim_turn read_turn(struct claim_history *base, uint64_t key) {
  struct history_tables *history = (struct history_tables *)base;
  pthread_mutex_lock(&history->lock);
  struct claim_turn turn = history->turns[key % TURN_SLOTS];
  pthread_mutex_unlock(&history->lock);
  if (turn.key == key) return turn;
  return (struct claim_turn){.key = key,
                             .next = turn.next == TURN_OLDEST ? TURN_OLDEST : TURN_FORGOTTEN};
}

/* Returns the key's slot, or else the slot to replace. */
static struct share_wait *find_wait_slot(struct history_tables *history, uint64_t key) {
  struct share_wait *bucket = history->waits[key % WAIT_BUCKETS], *oldest = bucket;
  for (struct share_wait *slot = bucket; slot < bucket + WAITS_PER_BUCKET; slot++) {
    if (slot->key == key) return slot;
    if (!slot->run || slot->turn < oldest->turn) oldest = slot;
  }
  return oldest;
}

static struct share_wait read_wait(struct claim_history *base, uint64_t key) {
  struct history_tables *history = (struct history_tables *)base;
  pthread_mutex_lock(&history->lock);
  struct share_wait wait = *find_wait_slot(history, key);
  pthread_mutex_unlock(&history->lock);
  return wait.key == key ? wait : (struct share_wait){.key = key};
}

static bool read_order(struct claim_history *base, uint64_t identity, uint64_t *hashes,
                       uint32_t count) {
  struct history_tables *history = (struct history_tables *)base;
  const struct buffer *order = &history->orders[identity % HINT_SLOTS];
  pthread_mutex_lock(&history->lock);
  bool fits = order->len == count * sizeof *hashes;
  if (fits) memcpy(hashes, order->ptr, order->len);
  pthread_mutex_unlock(&history->lock);
  return fits;
}

static void save_order(struct claim_history *base, uint64_t identity, const uint64_t *hashes,
                       uint32_t count) {
  struct history_tables *history = (struct history_tables *)base;
  struct buffer *order = &history->orders[identity % HINT_SLOTS];
  pthread_mutex_lock(&history->lock);
  buffer_clear(order);
  buffer_append(order, hashes, count * sizeof *hashes);
  pthread_mutex_unlock(&history->lock);
}

void claim_history_save(struct claim_history *base, const struct claim_notes *notes) {
  struct history_tables *history = (struct history_tables *)base;
  struct hint_slot *slot = &history->hints[notes->identity % HINT_SLOTS];
  pthread_mutex_lock(&history->lock);
  arena_reset(&slot->arena);
  slot->identity = notes->identity;
  slot->hints = copy_hints(&notes->hints, &slot->arena);
  for (uint32_t i = 0; i < notes->turns.count; i++)
    history->turns[notes->turns.items[i].key % TURN_SLOTS] = notes->turns.items[i];
  for (uint32_t i = 0; i < notes->waits.count; i++)
    *find_wait_slot(history, notes->waits.items[i].key) = notes->waits.items[i];
  pthread_mutex_unlock(&history->lock);
}

struct claim_history *claim_history_new(void) {
  struct history_tables *history = heap_zalloc(sizeof *history);
  history->base = (struct claim_history){read_hints, read_turn, read_wait, read_order, save_order};
  pthread_mutex_init(&history->lock, NULL);
  for (size_t i = 0; i < HINT_SLOTS; i++) arena_init(&history->hints[i].arena);
  return &history->base;
}

void claim_history_free(struct claim_history *base) {
  struct history_tables *history = (struct history_tables *)base;
  if (!history) return;
  for (size_t i = 0; i < HINT_SLOTS; i++) {
    arena_fini(&history->hints[i].arena);
    buffer_fini(&history->orders[i]);
  }
  pthread_mutex_destroy(&history->lock);
  free(history);
}
