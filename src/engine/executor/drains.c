/*
 * See drains.h and process_drains.h.
 */
#include "engine/executor/drains.h"

#include "engine/common/clock.h"
#include "engine/executor/process_drains.h"
#include "op/claim/name_table.h"

enum { ENTRY_LIFETIME_MS = 5000 }; /* unless a claim confirms the drain */
enum { WATCHED_PROCESS = 0 };      /* the source of an entry that stands for a process */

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

/* Needs the lock. A crash loop can fill the list with dead processes, so the oldest is replaced. */
static struct drain *add_entry(struct drains *all) {
  struct drain *oldest = NULL;
  if (all->count < ARRAY_LEN(all->items)) return &all->items[all->count++];
  for (struct drain *entry = all->items; entry < all->items + all->count; entry++)
    if (entry->source == WATCHED_PROCESS && (!oldest || entry->expires_at < oldest->expires_at))
      oldest = entry;
  return oldest;
}

static bool find_source(struct engine *e, struct ff_str worker, uint64_t *source) {
  struct engine *front = e->front;
  if (!front->drains.count) return false;
  pthread_mutex_lock(&front->drains.lock);
  const struct drain *entry = find_entry(front, worker);
  if (entry) *source = entry->source;
  pthread_mutex_unlock(&front->drains.lock);
  return entry != NULL;
}

/* Up to the last slash. Empty if the name has another form. */
static struct ff_str process_prefix(struct ff_str worker) {
  size_t len = worker.len;
  while (len && worker.ptr[len - 1] != '/') len--;
  return text_of(worker.ptr, len < worker.len ? len : 0);
}

static bool is_process_watched(struct engine *e, struct ff_str worker) {
  uint64_t source = 0;
  return e->front->drains.count && find_source(e, process_prefix(worker), &source);
}

void drains_watch_process(struct engine *e, struct ff_str worker_instance_id, int64_t duration_ms) {
  struct engine *front = e->front;
  struct ff_str prefix = process_prefix(worker_instance_id);
  int64_t expires_at = engine_now(front) + duration_ms;
  if (!prefix.len) return;
  pthread_mutex_lock(&front->drains.lock);
  struct drain *entry = find_entry(front, prefix);
  if (!entry) entry = add_entry(&front->drains);
  else if (entry->expires_at > expires_at) expires_at = entry->expires_at;
  if (entry) *entry = (struct drain){name_hash(prefix), WATCHED_PROCESS, expires_at};
  pthread_mutex_unlock(&front->drains.lock);
}

bool drains_include(struct engine *e, struct ff_str worker_instance_id) {
  uint64_t source = 0;
  return find_source(e, worker_instance_id, &source) || is_process_watched(e, worker_instance_id);
}

enum claim_drain drains_apply_to(struct engine *e, const struct acquire_args *claim) {
  uint64_t source = 0;
  if (claim->only_repeats) return DRAIN_NONE;
  if (!find_source(e, claim->worker_instance_id, &source))
    return is_process_watched(e, claim->worker_instance_id) ? DRAIN_HERE : DRAIN_NONE;
  return source == source_of(e, claim) ? DRAIN_HERE : DRAIN_ELSEWHERE;
}

void drains_update(struct engine *e, const struct acquire_args *claim, bool is_draining) {
  struct engine *front = e->front;
  struct drains *all = &front->drains;
  if (claim->drain == DRAIN_ELSEWHERE) return;
  pthread_mutex_lock(&front->drains.lock);
  struct drain *entry = find_entry(front, claim->worker_instance_id);
  if (!entry && is_draining) entry = add_entry(all);
  if (entry)
    *entry = (struct drain){name_hash(claim->worker_instance_id), source_of(e, claim),
                            is_draining ? engine_now(front) + ENTRY_LIFETIME_MS : INT64_MIN};
  pthread_mutex_unlock(&front->drains.lock);
  if (is_draining) drains_watch_process(e, claim->worker_instance_id, ENTRY_LIFETIME_MS);
}
