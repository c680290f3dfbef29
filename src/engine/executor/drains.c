/*
 * See drains.h.
 */
#include "engine/executor/drains.h"

#include "engine/impl.h"
#include "op/claim/name_table.h"

enum { ENTRY_LIFETIME_MS = 5000 }; /* unless a claim confirms the drain */

/* Workers rotate their queues, so the order doesn't count. */
static uint64_t source_of(const struct engine *e, const struct acquire_args *claim) {
  uint64_t hash = e->config.shard_index;
  for (size_t i = 0; i < claim->lane_ids.count; i++) hash += name_hash(claim->lane_ids.items[i]);
  return hash;
}

/* Needs the lock. Also removes expired entries. */
static struct drain *find_entry(struct engine *front, struct ff_str worker) {
  struct drains *all = &front->drains;
  int64_t now = engine_now(front);
  uint64_t hash = name_hash(worker);
  for (uint32_t i = 0; i < all->count;) {
    if (all->items[i].expires_at <= now) all->items[i] = all->items[--all->count];
    else if (all->items[i].worker == hash) return &all->items[i];
    else i++;
  }
  return NULL;
}

static bool find_source(struct engine *e, struct ff_str worker, uint64_t *source) {
  struct engine *front = engine_front(e);
  if (!front->drains.count) return false;
  pthread_mutex_lock(&front->lock);
  const struct drain *entry = find_entry(front, worker);
  if (entry) *source = entry->source;
  pthread_mutex_unlock(&front->lock);
  return entry != NULL;
}

bool drains_include(struct engine *e, struct ff_str worker_instance_id) {
  uint64_t source = 0;
  return find_source(e, worker_instance_id, &source);
}

enum claim_drain drains_apply_to(struct engine *e, const struct acquire_args *claim) {
  uint64_t source = 0;
  if (claim->only_repeats || !find_source(e, claim->worker_instance_id, &source)) return DRAIN_NONE;
  return source == source_of(e, claim) ? DRAIN_HERE : DRAIN_ELSEWHERE;
}

void drains_update(struct engine *e, const struct acquire_args *claim, bool is_draining) {
  struct engine *front = engine_front(e);
  struct drains *all = &front->drains;
  if (claim->drain == DRAIN_ELSEWHERE) return;
  pthread_mutex_lock(&front->lock);
  struct drain *entry = find_entry(front, claim->worker_instance_id);
  if (!entry && all->count < ARRAY_LEN(all->items)) entry = &all->items[all->count++];
  if (entry)
    *entry = (struct drain){name_hash(claim->worker_instance_id), source_of(e, claim),
                            is_draining ? engine_now(front) + ENTRY_LIFETIME_MS : INT64_MIN};
  pthread_mutex_unlock(&front->lock);
}
