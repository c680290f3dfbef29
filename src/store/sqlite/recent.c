/*
 * Rows in memory in front of the tables: learning them, and letting go of those that are in the tables
 * and have not been used for a while.
 */
#include "store/sqlite/recent.h"

#include <stdlib.h>

/* Enough for some thirty thousand executions that wait or are under way; more are read again. */
#define KEEP_BYTES ((size_t)24 << 20)
#define ROW_BYTES 256u /* what a row costs besides its record */

static struct memory_data *rows_new(uint64_t log_end) {
  struct memory_data *rows = memory_data_new(TEXT_LIT(""));
  rows->keeps_absent = true;
  memory_log_start_behind(rows, log_end);
  return rows;
}

struct sqlite_recent *sqlite_recent_new(uint64_t end) {
  struct sqlite_recent *r = heap_zalloc(sizeof *r);
  memory_lock_init(&r->stay);
  r->rows = rows_new(end);
  r->keep_bytes = KEEP_BYTES;
  sqlite_covers_init(&r->covers);
  return r;
}

void sqlite_recent_free(struct sqlite_recent *r) {
  if (!r) return;
  sqlite_covers_clear(&r->covers);
  memory_data_free(r->rows);
  pthread_rwlock_destroy(&r->stay);
  free(r->queue);
  free(r);
}

/* ---- rows ---- */

struct memory_row *sqlite_recent_find(struct sqlite_recent *r, enum record_kind kind,
                                      const void *key) {
  struct memory_row *row = memory_row_locate(r->rows, kind, key);
  if (row) row->used = true;
  return row;
}

static void enqueue(struct sqlite_recent *r, uint32_t number) {
  if (r->count == r->capacity) {
    uint32_t capacity = r->capacity ? 2 * r->capacity : 256;
    uint32_t *queue = heap_alloc(capacity * sizeof *queue);
    for (uint32_t i = 0; i < r->count; i++) queue[i] = r->queue[(r->head + i) % r->capacity];
    free(r->queue);
    r->queue = queue;
    r->capacity = capacity;
    r->head = 0;
  }
  r->queue[(r->head + r->count++) % r->capacity] = number;
}

struct memory_row *sqlite_recent_learn(struct sqlite_recent *r, enum record_kind kind,
                                       const void *key, const void *record) {
  bool created;
  pthread_rwlock_wrlock(&r->rows->lock);
  struct memory_row *row = memory_row_put(r->rows, kind, key, &created);
  if (created && record) memory_row_fill(r->rows, row, record);
  pthread_rwlock_unlock(&r->rows->lock);
  row->used = true;
  if (created) enqueue(r, row->number);
  r->added += created;
  return row;
}

/* ---- letting go ---- */

static size_t room_taken(const struct sqlite_recent *r) {
  return r->rows->data_bytes + (size_t)r->count * ROW_BYTES;
}

/* The first of the queue goes, or to its end. */
static void judge_first(struct sqlite_recent *r, bool used_may_go) {
  uint32_t number = r->queue[r->head];
  struct memory_row *row = memory_row_numbered(r->rows, number);
  r->head = (r->head + 1) % r->capacity;
  r->count--;
  if ((row->used && !used_may_go) || row->written > atomic_load(&r->flushed)) {
    row->used = false;
    enqueue(r, number);
    return;
  }
  sqlite_covers_lose(&r->covers, r->rows, row);
  if (row->written > r->lost[row->kind]) r->lost[row->kind] = row->written;
  memory_row_drop(r->rows, row);
}

/* A row leaves at its second check, or later if it is used again. */
static void evict_rows(struct sqlite_recent *r, size_t keep_bytes, uint32_t work) {
  enum { CHECKS_PER_ROW = 3, ROWS_AT_ONCE = 4096 };
  uint32_t rows = r->added < ROWS_AT_ONCE ? r->added : ROWS_AT_ONCE;
  r->added -= rows;
  if (work < CHECKS_PER_ROW * rows) work = CHECKS_PER_ROW * rows;
  for (; work && r->count && room_taken(r) > keep_bytes; work--) judge_first(r, false);
}

static void evict_events(struct sqlite_recent *r, uint32_t work) {
  struct memory_data *d = r->rows;
  uint64_t flushed = atomic_load(&r->flushed_event);
  for (; work && d->event_first < d->event_next && d->event_first <= flushed; work--)
    memory_log_drop_oldest(d);
}

void sqlite_recent_evict(struct sqlite_recent *r, size_t keep_bytes, uint32_t work) {
  struct memory_data *d = r->rows;
  size_t taken = room_taken(r);
  if (taken <= keep_bytes) r->added = 0;
  if (taken <= keep_bytes && d->event_first > atomic_load(&r->flushed_event)) return;
  /* Whoever reads keeps all of it here, but not for ever. */
  if (pthread_rwlock_trywrlock(&r->stay)) {
    if (taken < 4 * r->keep_bytes) return;
    pthread_rwlock_wrlock(&r->stay);
  }
  pthread_rwlock_wrlock(&d->lock);
  evict_rows(r, keep_bytes, work);
  evict_events(r, work);
  pthread_rwlock_unlock(&d->lock);
  pthread_rwlock_unlock(&r->stay);
}

void sqlite_recent_believe(struct sqlite_recent *r) {
  if (!atomic_load_explicit(&r->doubted, memory_order_relaxed)) return;
  atomic_store(&r->doubted, false);
  pthread_rwlock_wrlock(&r->stay);
  pthread_rwlock_wrlock(&r->rows->lock);
  for (uint32_t i = r->count; i; i--) judge_first(r, true);
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++) r->lost[k] = r->entered;
  sqlite_covers_clear(&r->covers);
  newest_finished_forget(&r->newest_finished);
  pthread_rwlock_unlock(&r->rows->lock);
  pthread_rwlock_unlock(&r->stay);
}

void sqlite_recent_restart_log(struct sqlite_recent *r, uint64_t end) {
  pthread_rwlock_wrlock(&r->stay);
  pthread_rwlock_wrlock(&r->rows->lock);
  evict_events(r, UINT32_MAX);
  memory_log_start_behind(r->rows, end);
  atomic_store(&r->flushed_event, end);
  pthread_rwlock_unlock(&r->rows->lock);
  pthread_rwlock_unlock(&r->stay);
}

void sqlite_recent_clear(struct sqlite_recent *r, uint64_t log_end) {
  struct memory_data *old = r->rows, *rows = rows_new(log_end);
  pthread_rwlock_wrlock(&r->stay);
  r->rows = rows;
  newest_finished_forget(&r->newest_finished);
  pthread_rwlock_unlock(&r->stay);
  memory_data_free(old);
  free(r->queue);
  r->queue = NULL;
  r->head = r->count = r->capacity = 0;
  sqlite_covers_clear(&r->covers);
}

/* ---- what was born here ---- */

bool sqlite_recent_has_all(const struct sqlite_recent *r, enum index_id index,
                           const struct memory_key *prefix) {
  enum record_kind kind = index_infos[index].kind, owner = record_owner(kind);
  size_t key_size = sizeof(uint16_t) + sizeof(struct uuid); /* of every other owner */
  if (r->covers.has_whole_index[index]) return true;
  if (sqlite_index_is_of_queue(index)) {
    owner = RECORD_KIND_queue;
    key_size = sizeof(struct uuid);
  } else if (owner == RECORD_KIND_COUNT || index_infos[index].prefix_count < 2) {
    return false;
  }
  const struct btree_item *item = btree_find(&r->rows->primaries[owner], prefix->ptr, key_size);
  return item && ((const struct memory_row *)item->value)->born > r->lost[kind];
}
