/*
 * The groups of a shared count: see backlog_groups.h.
 */
#include "engine/background/backlog_groups.h"

#include "op/execution/internal_queue.h"
#include "op/values/place.h"

enum { GROUPS_MAX = 2000, GROUPS_WITH_KEYS_MAX = 500 };

static uint64_t hash_group(const struct counted_runs *g) {
  const struct ff_str names[] = {g->task,     g->lane_id,      g->queue,
                                 g->required, g->throttled_by, g->error_type};
  const uint8_t states[] = {g->place,  g->public_state, g->kind_offer,  g->is_paused,
                            g->status, g->reason,       g->wait_status, g->is_delayed};
  uint64_t hash = hash_fnv1a64(states, sizeof states);
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    hash = hash_mix64(hash) ^ hash_fnv1a64(names[i].ptr, names[i].len);
  return hash;
}

static struct counted_runs *find_group(const struct backlog_groups *all, uint64_t hash) {
  for (uint32_t i = all->hashes.count; i-- > 0;)
    if (all->hashes.items[i] == hash) return &all->groups.items[i];
  return NULL;
}

void counted_runs_merge_times(struct counted_runs *sum, const struct counted_runs *runs) {
  if (runs->oldest_at < sum->oldest_at) {
    sum->oldest_at = runs->oldest_at;
    sum->oldest_partition = runs->oldest_partition;
    sum->oldest_id = runs->oldest_id;
  }
  if (runs->latest_at > sum->latest_at) sum->latest_at = runs->latest_at;
  if (runs->waits_since && (!sum->waits_since || runs->waits_since < sum->waits_since))
    sum->waits_since = runs->waits_since;
}

struct counted_runs counted_runs_copy(const struct counted_runs *runs, struct arena *arena) {
  struct counted_runs copy = *runs;
  struct ff_str *names[] = {&copy.namespace_, &copy.task,         &copy.lane_id,    &copy.queue,
                            &copy.required,   &copy.throttled_by, &copy.error_type, &copy.message};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (text_present(*names[i])) *names[i] = arena_text(arena, *names[i]);
  return copy;
}

void backlog_groups_add(struct backlog_groups *all, const struct counted_runs *runs,
                        struct arena *arena) {
  if (queue_is_internal(runs->lane_id)) return;
  struct counted_runs key = *runs;
  key.namespace_ = (struct ff_str){0};
  struct counted_runs *group = find_group(all, hash_group(&key));
  if (!group && key.throttled_by.len && all->groups.count >= GROUPS_WITH_KEYS_MAX) {
    key.throttled_by = limit_base(key.throttled_by);
    all->omits_limit_keys = true;
    group = find_group(all, hash_group(&key));
  }
  if (group) {
    group->count += runs->count;
    group->children += runs->children;
    counted_runs_merge_times(group, runs);
  } else if (all->groups.count < GROUPS_MAX) {
    VEC_PUSH(arena, all->groups, counted_runs_copy(&key, arena));
    VEC_PUSH(arena, all->hashes, hash_group(&key));
  } else {
    all->is_incomplete = true;
  }
}

struct shared_backlog shared_backlog_copy(const struct shared_backlog *from, struct arena *arena) {
  struct shared_backlog copy = *from;
  struct counted_runs *groups = ARENA_ARRAY(arena, struct counted_runs, from->count + 1);
  for (uint32_t i = 0; i < from->count; i++) groups[i] = counted_runs_copy(&from->groups[i], arena);
  copy.groups = groups;
  return copy;
}
