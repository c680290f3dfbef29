/*
 * Indexes and sorts the names of a claim: see names.h.
 *
 * A worker sends the same queues in changing orders. The history therefore caches their hashes in sorted order, under a
 * key that ignores the order. A cached order is checked before it is used.
 */
#include "op/claim/names.h"

#include "base/lines.h"
#include "op/claim/history.h"

static struct name_table index_names(struct arena *arena, struct ff_strs names, uint64_t *identity,
                                     uint32_t *distinct) {
  struct name_table table = name_table_new(arena, names.count);
  for (uint32_t i = 0; i < names.count; i++) {
    uint64_t hash = name_hash(names.items[i]);
    struct name_entry *entry = name_table_entry(table, hash);
    *identity += hash_mix64(hash);
    if (entry->is_used) continue;
    *entry = (struct name_entry){hash, i, true};
    ++*distinct;
  }
  *identity = hash_mix64(*identity);
  return table;
}

/* Returns false unless the hashes are those of the claim's queues, in the order of their names. */
static bool find_positions(const struct claim_names *names, struct ff_strs queues,
                           const uint64_t *hashes, uint32_t *positions) {
  for (uint32_t i = 0; i < names->distinct_queues; i++) {
    positions[i] = name_table_find(names->queues, hashes[i]);
    if (positions[i] == NAME_ABSENT) return false;
    if (i && text_compare(queues.items[positions[i - 1]], queues.items[positions[i]]) >= 0)
      return false;
  }
  return true;
}

static const uint32_t *sort_queues(const struct claim_names *names, const struct acquire_args *a,
                                   struct arena *arena) {
  struct claim_history *history = a->history;
  uint32_t count = names->distinct_queues;
  uint32_t *positions = arena_alloc(arena, count * sizeof *positions);
  uint64_t *hashes = arena_alloc(arena, count * sizeof *hashes);
  if (history && history->copy_order(history, names->identity, hashes, count) &&
      find_positions(names, a->lane_ids, hashes, positions))
    return positions;
  struct ff_str *distinct = arena_alloc(arena, count * sizeof *distinct), *next = distinct;
  for (size_t i = 0; i <= names->queues.mask; i++) {
    const struct name_entry *entry = &names->queues.entries[i];
    if (entry->is_used) *next++ = a->lane_ids.items[entry->value];
  }
  struct ff_strs sorted = names_sort_unique(distinct, count);
  for (uint32_t i = 0; i < count; i++) {
    hashes[i] = name_hash(sorted.items[i]);
    positions[i] = name_table_find(names->queues, hashes[i]);
  }
  if (history) history->save_order(history, names->identity, hashes, count);
  return positions;
}

struct claim_names claim_names_prepare(const struct acquire_args *a, struct arena *arena) {
  struct claim_names names = {.identity = name_hash(a->capabilities)};
  names.queues = index_names(arena, a->lane_ids, &names.identity, &names.distinct_queues);
  names.tasks = index_names(arena, a->kinds, &names.identity, &(uint32_t){0});
  names.sorted = sort_queues(&names, a, arena);
  return names;
}

static struct name_table copy_table(struct name_table table, struct arena *arena) {
  table.entries = arena_copy(arena, table.entries, (table.mask + 1) * sizeof *table.entries);
  return table;
}

struct claim_names claim_names_copy(const struct claim_names *names, struct arena *arena) {
  struct claim_names copy = *names;
  if (!names->sorted) return copy;
  copy.queues = copy_table(names->queues, arena);
  copy.tasks = copy_table(names->tasks, arena);
  copy.sorted = arena_copy(arena, names->sorted, names->distinct_queues * sizeof *names->sorted);
  return copy;
}
