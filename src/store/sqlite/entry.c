/*
 * What one apply has written, as the bytes of one entry of the redo log; and the changes of many
 * entries put together, each key once.
 *
 * An entry names rows by their numbers in memory. A row keeps its number until the tables hold its last
 * change, so among the entries the tables do not have a number means one key. That isn't true in a recovery,
 * because a power loss can undo flushes after which numbers were reused.
 */
#include "store/sqlite/entry.h"

#include "store/sqlite/entry_layout.h"

#include <stdlib.h>

static size_t padded(size_t size) {
  return (size + 7) / 8 * 8;
}

/* ---- writing ---- */

static const struct packed *key_alone(const struct record_write *w, struct arena *arena) {
  void *key = arena_alloc(arena, record_infos[w->record_kind].size);
  struct pack_plan plan;
  record_init(w->record_kind, key);
  record_copy_key(w->record_kind, w->record, key);
  pack_measure(w->record_kind, key, &plan);
  struct packed *packed = arena_alloc(arena, plan.size);
  pack_write(w->record_kind, key, &plan, packed);
  return packed;
}

static uint8_t *put_packed(uint8_t *at, const struct packed *packed) {
  size_t size = padded(packed->size);
  memcpy(at, packed, packed->size);
  memset(at + packed->size, 0, size - packed->size); /* not what the memory held before */
  return at + size;
}

struct sqlite_entry *sqlite_entry_new(const struct memory_stage *stages, uint32_t stage_count,
                                      struct memory_event *const *events, uint32_t event_count,
                                      struct arena *arena) {
  size_t size = sizeof(struct entry_head);
  const struct packed **packed = ARENA_ARRAY(arena, const struct packed *, stage_count + 1);
  for (uint32_t i = 0; i < stage_count; i++) {
    packed[i] = stages[i].data ? stages[i].data : key_alone(stages[i].write, arena);
    size += sizeof(struct entry_write) + padded(packed[i]->size);
  }
  for (uint32_t i = 0; i < event_count; i++) size += padded(events[i]->packed.size);
  struct sqlite_entry *entry = heap_alloc(sizeof *entry + size);
  *entry = (struct sqlite_entry){.size = size};
  struct entry_head head = {entry_layout_id(), stage_count, event_count};
  memcpy(entry->bytes, &head, sizeof head);
  uint8_t *at = entry->bytes + sizeof head;
  for (uint32_t i = 0; i < stage_count; i++) {
    const struct record_write *w = stages[i].write;
    struct entry_write write = {.base_version = w->base_version,
                                .row = stages[i].row->number,
                                .kind = (uint8_t)w->kind,
                                .record_kind = (uint8_t)w->record_kind};
    memcpy(at, &write, sizeof write);
    at = put_packed(at + sizeof write, packed[i]);
  }
  for (uint32_t i = 0; i < event_count; i++) at = put_packed(at, &events[i]->packed);
  return entry;
}

struct sqlite_entry *sqlite_entry_copy(struct ff_bytes bytes, uint64_t sequence) {
  struct sqlite_entry *entry = heap_alloc(sizeof *entry + bytes.len);
  *entry = (struct sqlite_entry){.sequence = sequence, .size = bytes.len};
  memcpy(entry->bytes, bytes.ptr, bytes.len);
  return entry;
}

/* ---- putting together ---- */

/* What became of one row. */
struct change {
  const struct entry_write *first, *last;
  bool anew; /* deleted and inserted again: what never changes may have */
};

struct changes {
  uint32_t *by_row; /* heap; place in list + 1 */
  uint32_t rows;
  struct change *list; /* heap */
  uint32_t count, capacity;
};

static void note(struct changes *c, const struct entry_write *w) {
  if (w->row >= c->rows) {
    uint32_t rows = c->rows ? c->rows : 1024;
    while (rows <= w->row) rows *= 2;
    c->by_row = heap_realloc(c->by_row, rows * sizeof *c->by_row);
    memset(c->by_row + c->rows, 0, (rows - c->rows) * sizeof *c->by_row);
    c->rows = rows;
  }
  if (c->by_row[w->row]) {
    struct change *change = &c->list[c->by_row[w->row] - 1];
    change->last = w;
    change->anew |= w->kind == RECORD_INSERT;
    return;
  }
  if (c->count == c->capacity) {
    c->capacity = c->capacity ? 2 * c->capacity : 1024;
    c->list = heap_realloc(c->list, c->capacity * sizeof *c->list);
  }
  c->list[c->count++] = (struct change){w, w, false};
  c->by_row[w->row] = c->count;
}

static struct record_write written(const struct entry_write *w, enum record_write_kind kind,
                                  uint64_t base_version, struct arena *arena) {
  enum record_kind record_kind = (enum record_kind)w->record_kind;
  const struct packed *packed = (const void *)(w + 1);
  return (struct record_write){kind, record_kind, pack_read(record_kind, packed, arena),
                              base_version};
}

/* The one or two writes, if any, that bring the tables from before the first change to behind the
 * last. */
static uint32_t settle(const struct change *c, struct record_write *out, struct arena *arena) {
  bool was = c->first->kind != RECORD_INSERT, is = c->last->kind != RECORD_DELETE;
  uint64_t base = c->first->base_version;
  uint32_t n = 0;
  if (was && (!is || c->anew)) out[n++] = written(c->last, RECORD_DELETE, base, arena);
  if (is && was && !c->anew) out[n++] = written(c->last, RECORD_UPDATE, base, arena);
  else if (is) out[n++] = written(c->last, RECORD_INSERT, 0, arena);
  return n;
}

static const struct entry_write *first_write(const struct sqlite_entry *entry) {
  return (const void *)(entry->bytes + sizeof(struct entry_head));
}

enum { PART_RECORDS = 256 };

struct unpacker {
  sqlite_part_fn receive;
  void *user;
  bool is_stopped;
  struct arena arena;
  struct changes changes;
  uint32_t write_count, event_count;
  struct record_write writes[PART_RECORDS + 1]; /* the last change can take two */
  const struct event *events[PART_RECORDS];
};

static void pass_part(struct unpacker *u) {
  struct store_group part = {.changes = {.writes = u->writes,
                                         .write_count = u->write_count,
                                         .events = u->events,
                                         .event_count = u->event_count,
                                         .valid_until = INT64_MAX}};
  u->is_stopped = u->is_stopped || !u->receive(u->user, &part);
  u->write_count = u->event_count = 0;
  arena_reset(&u->arena);
}

/* Notes the entry's writes, and unpacks its events. */
static void read_entry(struct unpacker *u, const struct sqlite_entry *entry) {
  const struct entry_head *head = (const void *)entry->bytes;
  const struct entry_write *w = first_write(entry);
  for (uint32_t i = 0; i < head->write_count; i++) {
    note(&u->changes, w);
    const struct packed *packed = (const void *)(w + 1);
    w = (const void *)((const uint8_t *)packed + padded(packed->size));
  }
  const struct packed *packed = (const void *)w;
  for (uint32_t i = 0; i < head->event_count; i++) {
    u->events[u->event_count++] = pack_read(RECORD_KIND_event, packed, &u->arena);
    if (u->event_count == PART_RECORDS) pass_part(u);
    packed = (const void *)((const uint8_t *)packed + padded(packed->size));
  }
}

static void pass_changes(struct unpacker *u) {
  for (uint32_t i = 0; i < u->changes.count && !u->is_stopped; i++) {
    const struct change *change = &u->changes.list[i];
    u->changes.by_row[change->first->row] = 0;
    u->write_count += settle(change, &u->writes[u->write_count], &u->arena);
    if (u->write_count >= PART_RECORDS) pass_part(u);
  }
  u->changes.count = 0;
  pass_part(u);
}

void sqlite_entries_unpack(const struct sqlite_entry *first, bool merges, sqlite_part_fn receive,
                           void *user) {
  struct unpacker u = {.receive = receive, .user = user};
  arena_init(&u.arena);
  for (const struct sqlite_entry *entry = first; entry && !u.is_stopped; entry = entry->next) {
    read_entry(&u, entry);
    if (!merges || !entry->next) pass_changes(&u);
  }
  free(u.changes.by_row);
  free(u.changes.list);
  arena_fini(&u.arena);
}
