/*
 * The cache of the admission tree: see tree_cache.h.
 */
#include "store/tree_cache.h"

#include "store/pack.h"

enum { KEY_MAX = 64, ITEM_BYTES = 128, READ_AHEAD = 8 };

/* Both indexes have only fields of a fixed width. The first byte is the kind of record. */
struct entry_key {
  size_t len;
  uint8_t bytes[KEY_MAX];
};

struct known_range {
  bool complete;
  struct entry_key last;
};

void tree_cache_init(struct tree_cache *cache) {
  slab_init(&cache->slab);
  btree_init(&cache->rows, &cache->slab);
  btree_init(&cache->entries, &cache->slab);
  btree_init(&cache->ranges, &cache->slab);
  arena_init(&cache->scratch);
  cache->row_bytes = 0;
}

void tree_cache_fini(struct tree_cache *cache) {
  slab_fini(&cache->slab);
  arena_fini(&cache->scratch);
}

size_t tree_cache_bytes(const struct tree_cache *cache) {
  return cache->row_bytes +
         ITEM_BYTES * (size_t)(cache->rows.count + cache->entries.count + cache->ranges.count);
}

/* ---- keys ---- */

static enum index_id index_of(enum record_kind kind) {
  return kind == RECORD_KIND_queue ? INDEX_queue_inside : INDEX_execution_queued;
}

static bool has_entries(enum record_kind kind) {
  return kind == RECORD_KIND_queue || kind == RECORD_KIND_execution;
}

static struct entry_key encode_key(enum index_id index, const void *record, bool only_prefix) {
  const struct index_info *info = &index_infos[index];
  unsigned parts = only_prefix ? info->prefix_count : info->part_count;
  struct entry_key key = {.bytes = {(uint8_t)info->kind}};
  INVARIANT(index_key_size(index, record, parts) < KEY_MAX);
  key.len = 1 + index_key_encode(index, record, parts, key.bytes + 1);
  return key;
}

static struct btree_item *find_row(struct tree_cache *cache, enum record_kind kind,
                                   const void *record, bool create) {
  bool created;
  arena_reset(&cache->scratch);
  uint8_t *key = arena_alloc(&cache->scratch, 1 + record_key_size(kind, record));
  key[0] = (uint8_t)kind;
  size_t len = 1 + record_key_encode(kind, record, key + 1);
  return create ? btree_put(&cache->rows, key, len, &created) : btree_find(&cache->rows, key, len);
}

static struct known_range *find_range(struct tree_cache *cache, enum index_id index,
                                      const void *record) {
  struct entry_key prefix = encode_key(index, record, true);
  const struct btree_item *item = btree_find(&cache->ranges, prefix.bytes, prefix.len);
  return item ? item->value : NULL;
}

static bool covers(const struct known_range *range, const uint8_t *key) {
  return range && (range->complete || memcmp(key, range->last.bytes, range->last.len) <= 0);
}

static bool covers_record(struct tree_cache *cache, enum index_id index, const void *record) {
  struct entry_key key = encode_key(index, record, false);
  return covers(find_range(cache, index, record), key.bytes);
}

bool tree_cache_takes(const struct record_scan *scan) {
  return (scan->index == INDEX_queue_inside || scan->index == INDEX_execution_queued) &&
         !scan->backwards && !scan->subtrees && !scan->reservation;
}

/* ---- reading ---- */

bool tree_cache_get(struct tree_cache *cache, struct record_get *get, struct arena *arena) {
  if (!record_is_of_admission(get->kind)) return false;
  const struct btree_item *row = find_row(cache, get->kind, get->key, false);
  if (!row) return false;
  get->record = row->value ? pack_read(get->kind, row->value, arena) : NULL;
  get->unreadable = NULL;
  return true;
}

bool tree_cache_scan(struct tree_cache *cache, struct record_scan *scan, struct arena *arena) {
  if (!tree_cache_takes(scan)) return false;
  const struct known_range *range = find_range(cache, scan->index, scan->from);
  if (!range) return false;
  struct entry_key start = encode_key(scan->index, scan->from, !scan->after);
  size_t prefix_len = 1 + index_prefix_size(scan->index, start.bytes + 1);
  struct btree_cursor cursor;
  btree_seek(&cache->entries, start.bytes, start.len, scan->after, &cursor);
  store_scan_reset(scan);
  for (;;) {
    const struct btree_item *entry = btree_next(&cursor);
    bool has_next =
        entry && memcmp(entry->key, start.bytes, prefix_len) == 0 && covers(range, entry->key);
    scan->complete = !has_next && range->complete;
    if (scan->count == scan->limit) return true;
    if (!has_next) return scan->complete;
    store_scan_push(scan, pack_read(index_infos[scan->index].kind, entry->value, arena), arena);
  }
}

/* Only a range that is read repeatedly is worth it. */
uint32_t tree_cache_read_ahead(struct tree_cache *cache, const struct record_scan *scan) {
  return tree_cache_takes(scan) && find_range(cache, scan->index, scan->from) ? READ_AHEAD : 0;
}

/* ---- learning ---- */

static void clear_row(struct tree_cache *cache, enum record_kind kind, struct btree_item *row) {
  struct packed *old = row->value;
  if (!old) return;
  if (has_entries(kind)) {
    struct entry_key key = encode_key(index_of(kind), pack_read(kind, old, &cache->scratch), false);
    btree_remove(&cache->entries, btree_find(&cache->entries, key.bytes, key.len));
  }
  cache->row_bytes -= old->size;
  slab_free(&cache->slab, old, old->size);
  row->value = NULL;
}

static void put_row(struct tree_cache *cache, enum record_kind kind, const void *key,
                    const void *record) {
  struct btree_item *row = find_row(cache, kind, key, true);
  clear_row(cache, kind, row);
  if (!record) return;
  struct pack_plan plan;
  pack_measure(kind, record, &plan);
  row->value = slab_alloc(&cache->slab, plan.size);
  pack_write(kind, record, &plan, row->value);
  cache->row_bytes += plan.size;
  if (!has_entries(kind)) return;
  struct entry_key entry = encode_key(index_of(kind), record, false);
  bool created;
  btree_put(&cache->entries, entry.bytes, entry.len, &created)->value = row->value;
}

void tree_cache_add_get(struct tree_cache *cache, const struct record_get *get) {
  if (record_is_of_admission(get->kind) && !get->unreadable)
    put_row(cache, get->kind, get->key, get->record);
}

void tree_cache_add_scan(struct tree_cache *cache, const struct record_scan *scan) {
  if (!tree_cache_takes(scan) || scan->unreadable_count) return;
  if (scan->after && !covers_record(cache, scan->index, scan->from)) return;
  for (uint32_t i = 0; i < scan->count; i++)
    put_row(cache, index_infos[scan->index].kind, scan->records[i], scan->records[i]);
  struct known_range known = {.complete = scan->complete};
  if (!known.complete) known.last = encode_key(scan->index, scan->records[scan->count - 1], false);
  struct entry_key prefix = encode_key(scan->index, scan->from, true);
  bool created;
  struct btree_item *range = btree_put(&cache->ranges, prefix.bytes, prefix.len, &created);
  if (created) range->value = slab_alloc(&cache->slab, sizeof known);
  memcpy(range->value, &known, sizeof known);
}

void tree_cache_add_write(struct tree_cache *cache, const struct record_write *w) {
  const void *record = w->kind == RECORD_DELETE ? NULL : w->record;
  if (record_is_of_admission(w->record_kind)) put_row(cache, w->record_kind, w->record, record);
  if (w->record_kind != RECORD_KIND_execution) return;
  if (record && index_matches(INDEX_execution_queued, record) &&
      covers_record(cache, INDEX_execution_queued, record)) {
    put_row(cache, w->record_kind, record, record);
    return;
  }
  struct btree_item *row = find_row(cache, w->record_kind, w->record, false);
  if (!row) return;
  clear_row(cache, w->record_kind, row);
  btree_remove(&cache->rows, row);
}
