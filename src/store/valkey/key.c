/*
 * Names of keys, members of indexes and bounds of ranges.
 *
 * A member is the memory-comparable key of the index, then the key of the row unless it ends in that
 * anyway, then the length of the latter in two bytes: the server finds the row without knowing the
 * index. What follows the key of the index never decides the order, because that key is unique.
 */
#include "store/valkey/row.h"

#include <stdlib.h>

/* ---- names ---- */

static struct ff_str name(struct valkey_names *n, const char *prefix, const char *before,
                          const char *what, const char *behind) {
  return arena_printf(&n->arena, "{%s}%s%s%s", prefix, before, what, behind);
}

/* A kind's PRIMARY indexes share one; the log's are made by who appends to it. */
static uint32_t indexes_of(enum record_kind kind, enum index_id out[VALKEY_KIND_INDEXES_MAX]) {
  uint32_t count = 0;
  bool primary = false;
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    if (index_infos[i].kind != kind || record_infos[kind].tag == RECORD_TAG_LOG) continue;
    if (index_infos[i].like || (index_infos[i].when == INDEX_PRIMARY && primary)) continue;
    primary |= index_infos[i].when == INDEX_PRIMARY;
    INVARIANT(count < VALKEY_KIND_INDEXES_MAX);
    out[count++] = (enum index_id)i;
  }
  return count;
}

void valkey_names_init(struct valkey_names *n, const char *prefix) {
  static const char *const fixed[VALKEY_NAMES] = {
      "schema",        "schema/mark", "event/last", "event",
      "event/trimmed", "event/gaps",  "applies",    "clash", "head",
      "waits", "reserved"};
  arena_init(&n->arena);
  for (unsigned i = 0; i < VALKEY_NAMES; i++) n->fixed[i] = name(n, prefix, "/", fixed[i], "");
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++)
    n->kinds[k] = name(n, prefix, ":", record_infos[k].name, ":");
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++)
    n->index_counts[k] = (uint8_t)indexes_of((enum record_kind)k, n->indexes_of[k]);
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    const struct index_info *info = &index_infos[i];
    n->indexes[i] = info->when == INDEX_PRIMARY
                        ? name(n, prefix, "/key/", record_infos[info->kind].name, "")
                        : name(n, prefix, "/index/",
                               index_infos[index_entries((enum index_id)i)].name, "");
  }
}

void valkey_names_fini(struct valkey_names *n) { arena_fini(&n->arena); }

struct ff_str valkey_row_key(const struct valkey_names *n, enum record_kind kind,
                             const void *record, struct arena *arena) {
  struct ff_str head = n->kinds[kind];
  size_t size = head.len + record_key_size(kind, record);
  char *key = arena_alloc(arena, size);
  memcpy(key, head.ptr, head.len);
  (void)record_key_encode(kind, record, (uint8_t *)key + head.len);
  return text_of(key, size);
}

/* ---- members ---- */

static bool ends_in_key(const struct index_info *info) {
  const struct record_info *record = &record_infos[info->kind];
  if (info->part_count < record->key_count) return false;
  const struct index_part *tail = &info->parts[info->part_count - record->key_count];
  for (unsigned i = 0; i < record->key_count; i++)
    if (tail[i].descending || tail[i].field != &record->fields[i]) return false;
  return true;
}

/* Texts make keys long; nearly all are short. */
static void put_key(enum index_id index, enum record_kind kind, const void *record, unsigned parts,
                    size_t size, struct buffer *out) {
  uint8_t room[512], *key = size <= sizeof room ? room : heap_alloc(size);
  if (index < INDEX_COUNT) (void)index_key_encode(index, record, parts, key);
  else (void)record_key_encode(kind, record, key);
  buffer_append(out, key, size);
  if (key != room) free(key);
}

static void put_index_key(enum index_id index, const void *record, unsigned parts,
                          struct buffer *out) {
  put_key(index, index_infos[index].kind, record, parts, index_key_size(index, record, parts), out);
}

void valkey_member(enum index_id index, const void *record, struct buffer *out) {
  const struct index_info *info = &index_infos[index];
  if (info->kind == RECORD_KIND_event) { /* the server adds the id it gives */
    put_index_key(index, record, info->prefix_count, out);
    return;
  }
  size_t size = record_key_size(info->kind, record);
  INVARIANT(size <= UINT16_MAX);
  put_index_key(index, record, info->part_count, out);
  if (!ends_in_key(info)) put_key(INDEX_COUNT, info->kind, record, 0, size, out);
  const uint8_t tail[2] = {(uint8_t)(size >> 8), (uint8_t)size};
  buffer_append(out, tail, sizeof tail);
}

void valkey_event_tail(struct buffer *member, uint64_t event_id) {
  uint8_t tail[10];
  for (unsigned i = 0; i < 8; i++) tail[i] = (uint8_t)(event_id >> (56 - 8 * i));
  tail[8] = 0;
  tail[9] = 8; /* the length of the id */
  buffer_append(member, tail, sizeof tail);
}

/* ---- ranges ---- */

/* The least text that is greater than all that begin with what is behind `from`. */
static void put_successor(struct buffer *b, size_t from, char kind) {
  size_t end = b->len;
  while (end > from && (uint8_t)b->ptr[end - 1] == 0xff) end--;
  b->len = end;
  if (end == from) {
    b->len = from - 1;
    buffer_append_char(b, '+');
    return;
  }
  b->ptr[end - 1]++;
  b->ptr[from - 1] = kind;
}

void valkey_range(const struct record_scan *s, struct buffer *low, struct buffer *high) {
  const struct index_info *info = &index_infos[s->index];
  unsigned parts = info->prefix_count;
  size_t at = high->len + 1;
  buffer_append_char(high, '(');
  if (s->after && s->backwards) {
    put_index_key(s->index, s->from, info->part_count, high);
  } else {
    put_index_key(s->index, s->from, parts, high);
    if (parts) put_successor(high, at, '(');
    else high->ptr[at - 1] = '+';
  }
  at = low->len + 1;
  buffer_append_char(low, '[');
  if (s->after && !s->backwards) {
    put_index_key(s->index, s->from, info->part_count, low);
    put_successor(low, at, '[');
  } else {
    put_index_key(s->index, s->from, parts, low);
    if (!parts) low->ptr[at - 1] = '-';
  }
}
