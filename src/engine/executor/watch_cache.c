/*
 * See watch_cache.h.
 */
#include "engine/executor/watch_cache.h"

#include "op/tx/vec.h"
#include "record/key_hash.h"

#include <stdlib.h>

/* Every reader of a stream gets its own copy while engine.lock is held. */
enum { FRAME_MAX_BYTES = 4096, WRITES_MAX = 64 };

struct copied_rows {
  struct arena arena;
  VEC(struct record_write) writes;
  VEC(struct record_get) gets;
  VEC(struct record_scan) scans;
  bool is_incomplete;
};

static struct copied_rows *ensure(struct copied_rows **rows) {
  if (*rows) return *rows;
  *rows = heap_zalloc(sizeof **rows);
  arena_init(&(*rows)->arena);
  return *rows;
}

static void discard(struct copied_rows **rows) {
  if (*rows) arena_fini(&(*rows)->arena);
  free(*rows);
  *rows = NULL;
}

/* Another engine may have added the last events of a finished run, so only a read shows that a stream is complete. */
static bool is_usable(const struct record_write *w) {
  const struct execution *run = w->record;
  const struct frame *frame = w->record;
  if (w->kind == RECORD_DELETE) return false;
  if (w->record_kind == RECORD_KIND_execution)
    return run->lifecycle_phase != FF_lifecycle_phase_terminal;
  return w->record_kind != RECORD_KIND_frame ||
         (w->kind == RECORD_INSERT && frame->payload.len <= FRAME_MAX_BYTES);
}

static void copy_write(struct copied_rows *rows, const struct record_write *w, bool can_be_used) {
  rows->is_incomplete |= rows->writes.count == WRITES_MAX || !can_be_used;
  if (rows->is_incomplete) return;
  struct record_write copy = *w;
  copy.record = record_copy(w->record_kind, w->record, &rows->arena);
  VEC_PUSH(&rows->arena, rows->writes, copy);
}

void watch_cache_add_write(struct watch_cache *cache, const struct record_write *w) {
  copy_write(ensure(&cache->committed), w, is_usable(w));
}

void watch_cache_add_commit(struct watch_cache *cache, const struct record_changes *changes,
                            bool (*is_wanted)(const void *user, const struct record_write *),
                            const void *user) {
  struct copied_rows *rows = ensure(&cache->committed);
  rows->is_incomplete |= rows->writes.count > 0;
  for (uint32_t i = 0; i < changes->write_count && !rows->is_incomplete; i++) {
    const struct record_write *w = &changes->writes[i];
    if (is_wanted(user, w)) copy_write(rows, w, w->kind != RECORD_DELETE);
  }
}

void watch_cache_begin_look(struct watch_cache *cache) {
  discard(&cache->given);
  cache->given = cache->committed;
  cache->committed = NULL;
}

void watch_cache_clear_loads(struct watch_cache *cache) { discard(&cache->loaded); }

/* A read that has to wait finds at most the frame that its caller has already received. */
void watch_cache_add_loads(struct watch_cache *cache, const struct read_loads *loads) {
  struct copied_rows *rows = ensure(&cache->loaded);
  for (const struct record_scan *s = loads->scans; s < loads->scans + loads->scan_count; s++) {
    rows->is_incomplete |=
        s->index != INDEX_frame_by_stream || !s->complete || s->count > 1 || s->unreadable_count;
    if (rows->is_incomplete) return;
    struct record_scan copy = *s;
    copy.from = record_copy(RECORD_KIND_frame, s->from, &rows->arena);
    copy.records = ARENA_ARRAY(&rows->arena, const void *, 1);
    if (s->count) *copy.records = record_copy(RECORD_KIND_frame, *s->records, &rows->arena);
    VEC_PUSH(&rows->arena, rows->scans, copy);
  }
  for (const struct record_get *g = loads->gets; g < loads->gets + loads->get_count; g++) {
    rows->is_incomplete |= g->unreadable != NULL;
    if (rows->is_incomplete) return;
    const void *key = record_copy(g->kind, g->record ? g->record : g->key, &rows->arena);
    struct record_get copy = {.kind = g->kind, .key = key, .record = g->record ? key : NULL};
    VEC_PUSH(&rows->arena, rows->gets, copy);
  }
}

static uint64_t version_of(const struct record_head *record) {
  return record ? record->version : 0;
}

/* Every commit of frames also writes their stream, so consecutive versions prove that no frame is missing. */
static bool merge_row(struct read_loads *rows, const struct record_write *w) {
  for (struct record_get *g = rows->gets; g < rows->gets + rows->get_count; g++) {
    if (g->kind != w->record_kind || !record_key_equal(g->kind, g->key, w->record)) continue;
    if (g->kind == RECORD_KIND_stream && version_of(g->record) != w->base_version) return false;
    if (version_of(g->record) < version_of(w->record)) g->record = w->record;
    return true;
  }
  return false;
}

static void merge_frame(struct record_scan *scan, const struct frame *frame) {
  if (frame->n > ((const struct frame *)scan->from)->n) scan->records[scan->count++] = frame;
}

bool watch_cache_merge(struct watch_cache *cache, struct read_loads *out, struct arena *arena) {
  const struct copied_rows *loaded = cache->loaded, *given = cache->given;
  if (!loaded || !given || loaded->is_incomplete || given->is_incomplete) return false;
  if (!loaded->gets.count || loaded->scans.count > 1) return false;
  *out = (struct read_loads){
      .gets = arena_copy(arena, loaded->gets.items, loaded->gets.count * sizeof *out->gets),
      .get_count = loaded->gets.count,
      .scans = ARENA_NEW(arena, struct record_scan),
      .scan_count = loaded->scans.count};
  if (out->scan_count) {
    *out->scans = *loaded->scans.items;
    out->scans->records = ARENA_ARRAY(arena, const void *, given->writes.count + 1);
    *out->scans->records = *loaded->scans.items->records;
  }
  for (uint32_t i = 0; i < given->writes.count; i++) {
    const struct record_write *w = &given->writes.items[i];
    if (w->record_kind == RECORD_KIND_frame && out->scan_count) merge_frame(out->scans, w->record);
    else if (!merge_row(out, w)) return false;
  }
  return true;
}

struct record_changes watch_cache_given(const struct watch_cache *cache) {
  const struct copied_rows *given = cache->given;
  if (!given || given->is_incomplete) return (struct record_changes){};
  return (struct record_changes){.writes = given->writes.items, .write_count = given->writes.count};
}

void watch_cache_fini(struct watch_cache *cache) {
  discard(&cache->committed);
  discard(&cache->given);
  discard(&cache->loaded);
}
