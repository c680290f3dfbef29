/*
 * The event log of the memory store: events by id in chunks, ids ascending and never given twice.
 * Erasure and copies from another store leave ids without an event.
 */
#include "store/log_cursor.h"
#include "store/memory/impl.h"

#include <stdlib.h>

void memory_log_init(struct memory_data *d) {
  const struct index_info *rings = &index_infos[INDEX_event_by_execution];
  INVARIANT(rings->part_count == rings->prefix_count + 1); /* the event id alone orders a ring */
  d->event_first = d->event_next = 1;
  btree_init(&d->event_rings, &d->slab);
  for (size_t i = 0; i < RARE_EVENTS; i++) btree_init(&d->indexes[rare_events[i]], &d->slab);
}

void memory_log_fini(struct memory_data *d) {
  for (uint32_t i = 0; i < d->event_chunk_count; i++) free(d->event_chunks[i]);
  free(d->event_chunks);
}

/* ---- by id ---- */

static struct memory_event **place(const struct memory_data *d, uint64_t event_id) {
  uint64_t at = event_id - 1 - d->event_chunk_first;
  return &d->event_chunks[at / MEMORY_EVENTS_PER_CHUNK][at % MEMORY_EVENTS_PER_CHUNK];
}

/* NULL when trimmed, never there, or not there yet. */
static struct memory_event *event_of(const struct memory_data *d, uint64_t event_id) {
  return event_id >= d->event_first && event_id < d->event_next ? *place(d, event_id) : NULL;
}

static void chunk_add(struct memory_data *d) {
  if (d->event_chunk_count == d->event_chunk_capacity) {
    d->event_chunk_capacity = d->event_chunk_capacity ? 2 * d->event_chunk_capacity : 8;
    d->event_chunks =
        heap_realloc(d->event_chunks, d->event_chunk_capacity * sizeof *d->event_chunks);
  }
  d->event_chunks[d->event_chunk_count++] =
      heap_alloc(MEMORY_EVENTS_PER_CHUNK * sizeof **d->event_chunks);
}

/* Gives back the chunks in front of the oldest retained event. */
static void chunks_drop(struct memory_data *d) {
  uint32_t gone = (uint32_t)((d->event_first - 1 - d->event_chunk_first) / MEMORY_EVENTS_PER_CHUNK);
  if (gone == 0) return;
  for (uint32_t i = 0; i < gone; i++) free(d->event_chunks[i]);
  d->event_chunk_count -= gone;
  memmove(d->event_chunks, d->event_chunks + gone, d->event_chunk_count * sizeof *d->event_chunks);
  d->event_chunk_first += (uint64_t)gone * MEMORY_EVENTS_PER_CHUNK;
}

/* ---- appending and trimming ---- */

#define EVENT_OVERHEAD offsetof(struct memory_event, packed)

static void ring_key(struct memory_key *key, const void *event) {
  memory_key_index(key, INDEX_event_by_execution, event,
                   index_infos[INDEX_event_by_execution].prefix_count);
}

static void ring_enter(struct memory_data *d, struct memory_event *e, const struct event *event) {
  struct memory_key key;
  bool created;
  ring_key(&key, event);
  struct btree_item *ring = btree_put(&d->event_rings, key.ptr, key.len, &created);
  memory_key_fini(&key);
  struct memory_event *newest = ring->value;
  e->next = created ? e : newest->next;
  if (!created) newest->next = e;
  ring->value = e;
  e->ring = ring;
}

/* e is the oldest event of all, hence of its ring. */
static void ring_leave(struct memory_data *d, struct memory_event *e) {
  struct memory_event *newest = e->ring->value;
  INVARIANT(newest->next == e);
  newest->next = e->next;
  if (newest == e) btree_remove(&d->event_rings, e->ring);
}

static void rare_enter(struct memory_data *d, struct memory_event *e, const struct event *event) {
  const struct event key = {.event_id = e->event_id};
  for (size_t i = 0; i < RARE_EVENTS; i++) {
    if (!index_matches(rare_events[i], event)) continue;
    struct memory_key id;
    bool created;
    memory_key_index(&id, rare_events[i], &key, 1);
    btree_put(&d->indexes[rare_events[i]], id.ptr, id.len, &created)->value = e;
    memory_key_fini(&id);
  }
}

/* e is the oldest event of all. */
static void rare_leave(struct memory_data *d, const struct memory_event *e) {
  for (size_t i = 0; i < RARE_EVENTS; i++) {
    struct btree *tree = &d->indexes[rare_events[i]];
    struct btree_cursor first;
    if (!tree->count) continue;
    btree_seek(tree, (const uint8_t *)"", 0, false, &first);
    struct btree_item *item = btree_next(&first);
    if (item->value == e) btree_remove(tree, item);
  }
}

/* The next id, without an event as yet. */
static void id_add(struct memory_data *d) {
  uint64_t room = d->event_chunk_first + (uint64_t)d->event_chunk_count * MEMORY_EVENTS_PER_CHUNK;
  if (d->event_next - 1 == room) chunk_add(d);
  *place(d, d->event_next++) = NULL;
}

struct memory_event *memory_event_new(struct memory_data *d, const struct event *event,
                                      uint64_t event_id) {
  struct event copy = *event;
  struct pack_plan plan;
  copy.head = (struct record_head){0};
  copy.event_id = event_id;
  pack_measure(RECORD_KIND_event, &copy, &plan);
  struct memory_event *e = slab_alloc(&d->slab, EVENT_OVERHEAD + plan.size);
  e->event_id = event_id;
  e->at = copy.at;
  pack_write(RECORD_KIND_event, &copy, &plan, &e->packed);
  return e;
}

void memory_event_free(struct memory_data *d, struct memory_event *e) {
  slab_free(&d->slab, e, EVENT_OVERHEAD + e->packed.size);
}

void memory_event_enter(struct memory_data *d, struct memory_event *e, const struct event *event) {
  id_add(d);
  ring_enter(d, e, event);
  rare_enter(d, e, event);
  *place(d, e->event_id) = e;
}

void memory_log_append(struct memory_data *d, const struct event *event) {
  memory_event_enter(d, memory_event_new(d, event, d->event_next), event);
}

void memory_log_start_behind(struct memory_data *d, uint64_t id) {
  memory_log_fini(d);
  d->event_chunks = NULL;
  d->event_chunk_count = d->event_chunk_capacity = 0;
  d->event_chunk_first = id;
  d->event_first = d->event_next = id + 1;
}

enum ff_rc memory_restore_log(struct store_session *session, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *e) {
  (void)e;
  struct memory_session *s = (struct memory_session *)session;
  struct memory_data *d = s->store->data;
  INVARIANT(s->kind != STORE_READER);
  pthread_rwlock_wrlock(&d->lock);
  uint64_t behind = count ? events[0]->event_id - 1 : end;
  if (d->event_first == d->event_next && behind >= d->event_next)
    memory_log_start_behind(d, behind);
  for (uint32_t i = 0; i < count; i++) {
    while (d->event_next < events[i]->event_id) id_add(d);
    memory_log_append(d, events[i]);
  }
  pthread_rwlock_unlock(&d->lock);
  return FF_OK;
}

static const struct event *event_read(const struct memory_event *e, struct arena *arena) {
  return pack_read(RECORD_KIND_event, &e->packed, arena);
}

void memory_log_drop_oldest(struct memory_data *d) {
  struct memory_event *e = event_of(d, d->event_first);
  ring_leave(d, e);
  rare_leave(d, e);
  memory_event_free(d, e);
  d->event_first++;
  chunks_drop(d);
}

/* Ids and times ascend together: the first event that is young enough ends the search. */
static bool trim_oldest(struct memory_data *d, int64_t before) {
  struct memory_event *e;
  while (!(e = event_of(d, d->event_first))) d->event_first++;
  if (e->at >= before) return false;
  memory_log_drop_oldest(d);
  return true;
}

enum ff_rc memory_trim_log(struct store_session *session, int64_t before, uint64_t keep,
                           uint32_t limit, uint32_t *removed, struct ff_error *e) {
  (void)e;
  struct memory_session *s = (struct memory_session *)session;
  struct memory_data *d = s->store->data;
  INVARIANT(s->kind != STORE_READER);
  *removed = 0;
  pthread_rwlock_wrlock(&d->lock);
  while (*removed < limit && d->event_next - d->event_first > keep &&
         trim_oldest(d, before))
    ++*removed;
  pthread_rwlock_unlock(&d->lock);
  return FF_OK;
}

static void delete_event(struct memory_data *d, struct memory_event *e) {
  struct memory_event *previous = e->ring->value;
  while (previous->next != e) previous = previous->next;
  previous->next = e->next;
  if (previous == e) btree_remove(&d->event_rings, e->ring);
  else if (e->ring->value == e) e->ring->value = previous;
  for (size_t i = 0; i < RARE_EVENTS; i++) {
    struct btree *tree = &d->indexes[rare_events[i]];
    struct memory_key id;
    memory_key_index(&id, rare_events[i], &(struct event){.event_id = e->event_id}, 1);
    struct btree_item *item = btree_find(tree, id.ptr, id.len);
    if (item) btree_remove(tree, item);
    memory_key_fini(&id);
  }
  *place(d, e->event_id) = NULL;
  memory_event_free(d, e);
}

enum ff_rc memory_delete_events(struct store_session *session, const uint64_t *ids,
                                uint32_t count, struct ff_error *e) {
  struct memory_data *d = ((struct memory_session *)session)->store->data;
  (void)e;
  pthread_rwlock_wrlock(&d->lock);
  for (uint32_t i = 0; i < count; i++)
    if (event_of(d, ids[i])) delete_event(d, event_of(d, ids[i]));
  pthread_rwlock_unlock(&d->lock);
  return FF_OK;
}

/* ---- reading by key and index ---- */

const void *memory_log_get(const struct memory_data *d, uint64_t event_id, struct arena *arena) {
  const struct memory_event *e = event_of(d, event_id);
  return e ? event_read(e, arena) : NULL;
}

static void scan_by_id(const struct memory_data *d, struct record_scan *s, struct arena *arena) {
  uint64_t id = d->event_first, from = ((const struct event *)s->from)->event_id;
  if (s->after && from >= id) id = from < d->event_next ? from + 1 : d->event_next;
  for (; id < d->event_next && s->count < s->limit; id++)
    if (event_of(d, id)) store_scan_push(s, event_read(event_of(d, id), arena), arena);
  s->complete = id >= d->event_next;
}

static void scan_ring(const struct memory_data *d, struct record_scan *s, struct arena *arena) {
  struct memory_key key;
  ring_key(&key, s->from);
  const struct btree_item *ring = btree_find(&d->event_rings, key.ptr, key.len);
  memory_key_fini(&key);
  s->complete = true;
  if (!ring) return;
  const struct memory_event *newest = ring->value, *e = newest->next;
  uint64_t behind = s->after ? ((const struct event *)s->from)->event_id : 0;
  for (; e->event_id <= behind; e = e->next)
    if (e == newest) return;
  for (; s->count < s->limit; e = e->next) {
    store_scan_push(s, event_read(e, arena), arena);
    if (e == newest) return;
  }
  s->complete = false;
}

static void scan_rare(const struct memory_data *d, struct record_scan *s, struct arena *arena) {
  struct memory_key from;
  struct btree_cursor at;
  memory_key_index(&from, s->index, s->from, s->after);
  btree_seek(&d->indexes[s->index], from.ptr, from.len, s->after, &at);
  memory_key_fini(&from);
  const struct btree_item *item = btree_next(&at);
  for (; item && s->count < s->limit; item = btree_next(&at))
    store_scan_push(s, event_read(item->value, arena), arena);
  s->complete = !item;
}

void memory_log_scan(const struct memory_data *d, struct record_scan *s, struct arena *arena) {
  if (s->index == INDEX_event_by_execution) scan_ring(d, s, arena);
  else if (index_infos[s->index].when == INDEX_PRIMARY) scan_by_id(d, s, arena);
  else scan_rare(d, s, arena);
}

/* ---- behind a cursor ---- */

void memory_log_read(const struct memory_data *d, struct arena *arena, uint64_t *position,
                     uint32_t limit, const struct event **events, uint32_t *count) {
  if (*count < limit && *position < d->event_first - 1) *position = d->event_first - 1;
  while (*count < limit && *position < d->event_next - 1) {
    const struct memory_event *event = event_of(d, ++*position);
    if (event) events[(*count)++] = event_read(event, arena);
  }
}

static void read_events(const struct memory_data *d, struct arena *arena, uint64_t *position,
                        uint32_t limit, const struct event ***events, uint32_t *count) {
  if (*position >= d->event_next - 1) return;
  uint64_t there = d->event_next - 1 - *position;
  *events = arena_alloc(arena, (there < limit ? there : limit) * sizeof **events);
  memory_log_read(d, arena, position, limit, *events, count);
}

enum ff_rc memory_read_log(struct store_session *session, struct arena *arena,
                           struct ff_bytes cursor, uint32_t limit, const struct event ***events,
                           uint32_t *count, struct ff_bytes *next, bool *dropped,
                           struct ff_error *e) {
  struct memory_data *d = ((struct memory_session *)session)->store->data;
  uint64_t position = 0;
  bool beginning = false, end = cursor.len == 0;
  *events = NULL;
  *count = 0;
  *dropped = false;
  if (!end) {
    enum ff_rc rc = log_cursor_read(cursor, FF_backend_memory, &position, &beginning, e);
    if (rc) return rc;
  }
  pthread_rwlock_rdlock(&d->lock);
  *dropped = position >= d->event_next; /* SU-14 */
  if (end || *dropped) position = d->event_next - 1;
  if (position < d->event_first - 1) {
    *dropped = !beginning;
    position = d->event_first - 1;
  }
  read_events(d, arena, &position, limit, events, count);
  pthread_rwlock_unlock(&d->lock);
  *next = log_cursor_mint(arena, FF_backend_memory, position);
  return FF_OK;
}
