/*
 * The index ranges that are completely in memory: see cover.h.
 */
#include "store/sqlite/cover.h"

#include <stdlib.h>

enum { COMMON_MAX = 32, OWNED_MAX = 4096 };

void sqlite_covers_init(struct sqlite_covers *all) {
  *all = (struct sqlite_covers){.common.most = COMMON_MAX, .owned.most = OWNED_MAX};
}

static struct sqlite_cover_pool *pool_of(struct sqlite_covers *all, enum index_id index) {
  const struct index_info *info = &index_infos[index];
  if (index == INDEX_execution_ready) return &all->owned; /* a large app has many lines */
  for (unsigned i = 0; i < info->prefix_count; i++)
    if (info->parts[i].field->type == FIELD_UUID) return &all->owned; /* the owner's id */
  return &all->common;
}

/* ---- the hash table ---- */

static struct sqlite_cover **find(struct sqlite_covers *all, enum index_id index,
                                  const uint8_t *prefix, size_t len) {
  uint64_t hash = hash_mix64(hash_fnv1a64(prefix, len) + index);
  struct sqlite_cover **at = &all->buckets[hash % SQLITE_COVER_BUCKETS];
  while (*at && ((*at)->index != index || (*at)->prefix.len != len ||
                 (len && memcmp((*at)->prefix.ptr, prefix, len) != 0)))
    at = &(*at)->beside;
  return at;
}

/* ---- the LRU list ---- */

static void leave(struct sqlite_cover_pool *pool, struct sqlite_cover *c) {
  *(c->newer ? &c->newer->older : &pool->newest) = c->older;
  *(c->older ? &c->older->newer : &pool->oldest) = c->newer;
  pool->count--;
}

static void enter(struct sqlite_cover_pool *pool, struct sqlite_cover *c) {
  c->newer = NULL;
  c->older = pool->newest;
  *(c->older ? &c->older->newer : &pool->oldest) = c;
  pool->newest = c;
  pool->count++;
}

/* ---- covers ---- */

static void drop(struct sqlite_covers *all, struct sqlite_cover *c) {
  *find(all, c->index, (const uint8_t *)c->prefix.ptr, c->prefix.len) = c->beside;
  all->counts[c->index]--;
  leave(pool_of(all, c->index), c);
  arena_fini(&c->arena);
  buffer_fini(&c->prefix);
  buffer_fini(&c->end);
  free(c);
}

void sqlite_covers_clear(struct sqlite_covers *all) {
  while (all->common.newest) drop(all, all->common.newest);
  while (all->owned.newest) drop(all, all->owned.newest);
  memset(all->has_whole_index, 0, sizeof all->has_whole_index);
  all->fetches_until_probe = 0;
}

static struct sqlite_cover *cover_new(enum index_id index, const struct memory_key *prefix) {
  struct sqlite_cover *c = heap_zalloc(sizeof *c);
  c->index = index;
  arena_init(&c->arena);
  buffer_init(&c->prefix);
  buffer_init(&c->end);
  buffer_append(&c->prefix, prefix->ptr, prefix->len);
  return c;
}

struct sqlite_cover *sqlite_cover_of(struct sqlite_covers *all, enum index_id index,
                                     const void *from) {
  struct sqlite_cover_pool *pool = pool_of(all, index);
  struct memory_key prefix;
  memory_key_index(&prefix, index, from, index_infos[index].prefix_count);
  struct sqlite_cover *c = *find(all, index, prefix.ptr, prefix.len);
  if (c) {
    leave(pool, c);
  } else {
    if (pool->count == pool->most) drop(all, pool->oldest);
    c = cover_new(index, &prefix);
    *find(all, index, prefix.ptr, prefix.len) = c;
    all->counts[index]++;
  }
  enter(pool, c);
  memory_key_fini(&prefix);
  return c;
}

bool sqlite_cover_holds(const struct sqlite_cover *c, const uint8_t *key, size_t len) {
  if (c->whole) return true;
  if (!c->last) return false;
  size_t shorter = len < c->end.len ? len : c->end.len;
  int order = memcmp(key, c->end.ptr, shorter);
  return order < 0 || (order == 0 && len <= c->end.len);
}

void sqlite_cover_extend(struct sqlite_cover *c, const struct record_scan *learnt) {
  c->whole = learnt->complete;
  if (c->whole || !learnt->count) return;
  struct memory_key end;
  const void *last = learnt->records[learnt->count - 1];
  arena_reset(&c->arena);
  c->last = record_copy(index_infos[c->index].kind, last, &c->arena);
  memory_key_index(&end, c->index, last, index_infos[c->index].part_count);
  buffer_clear(&c->end);
  buffer_append(&c->end, end.ptr, end.len);
  memory_key_fini(&end);
}

static const struct btree_item *entry_of(const struct memory_kind *kind,
                                         const struct memory_row *row, enum index_id index) {
  if (index_infos[index].when == INDEX_PRIMARY) return row->primary;
  for (uint32_t i = 0; i < kind->index_count; i++)
    if (kind->indexes[i] == index_entries(index)) return row->entries[i];
  return NULL;
}

void sqlite_covers_lose(struct sqlite_covers *all, const struct memory_data *rows,
                        const struct memory_row *row) {
  if (!row->data) return;
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    enum index_id index = (enum index_id)i;
    if (!(all->counts[i] | all->has_whole_index[i]) || index_infos[i].kind != row->kind) continue;
    const struct btree_item *item = entry_of(&rows->kinds[row->kind], row, index);
    if (!item) continue;
    all->has_whole_index[i] = false;
    struct sqlite_cover *c = *find(all, index, item->key, index_prefix_size(index, item->key));
    if (c && sqlite_cover_holds(c, item->key, item->len)) drop(all, c);
  }
}
