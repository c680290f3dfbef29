/*
 * Counters by name: see tally.h.
 */
#include "engine/transfer/tally.h"

struct tally_entry {
  struct tally_entry *next;
  struct ff_str name;
  uint32_t group, count;
};

/* The link to the entry, or the link at the end of its bucket. */
static struct tally_entry **find(const struct tally *tally, uint32_t group, struct ff_str name) {
  uint64_t hash = hash_mix64(hash_fnv1a64(name.ptr, name.len) + group);
  struct tally_entry **link = &tally->buckets[hash % tally->bucket_count];
  while (*link && ((*link)->group != group || !text_equal((*link)->name, name)))
    link = &(*link)->next;
  return link;
}

static void grow(struct tally *tally) {
  struct tally_entry **old = tally->buckets;
  size_t old_count = tally->bucket_count;
  tally->bucket_count = old_count ? 2 * old_count : 8;
  tally->buckets = ARENA_ARRAY(&tally->arena, struct tally_entry *, tally->bucket_count);
  for (size_t i = 0; i < old_count; i++) {
    while (old[i]) {
      struct tally_entry *entry = old[i];
      old[i] = entry->next;
      entry->next = NULL;
      *find(tally, entry->group, entry->name) = entry;
    }
  }
}

static struct tally_entry *find_or_add(struct tally *tally, uint32_t group, struct ff_str name) {
  if (tally->count == tally->bucket_count) grow(tally);
  struct tally_entry **link = find(tally, group, name);
  if (!*link) {
    *link = ARENA_NEW(&tally->arena, struct tally_entry);
    (*link)->name = arena_text(&tally->arena, name);
    (*link)->group = group;
    tally->count++;
  }
  return *link;
}

void tally_add(struct tally *tally, uint32_t group, struct ff_str name) {
  find_or_add(tally, group, name)->count++;
}

void tally_set(struct tally *tally, uint32_t group, struct ff_str name, uint32_t value) {
  find_or_add(tally, group, name)->count = value;
}

uint32_t tally_get(const struct tally *tally, uint32_t group, struct ff_str name) {
  const struct tally_entry *entry = tally->count ? *find(tally, group, name) : NULL;
  return entry ? entry->count : 0;
}

void tally_fini(struct tally *tally) { arena_fini(&tally->arena); }
