/*
 * Checks all watches together (poll.h).
 *
 * A watch depends on the same kinds of row that wake it after a local commit (effects.c). Calls can finish while the
 * store is being probed, so they are found again by the ID of their latest read.
 */
#include "engine/background/poll.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/subscribe.h"
#include "store/calls.h"

enum { ROWS_PER_PROBE = 2000 }; /* bounds how long one request occupies the store */

struct checked_row {
  struct seen_row seen;
  struct exec_id watched;
  uint64_t look_id;
};

/* Each key consists of a partition and a UUID, and a stream's also has an attempt. */
static const void *key_of(const struct seen_row *row, struct arena *arena) {
  const struct record_info *info = &record_infos[row->kind];
  void *key = arena_zalloc(arena, info->size);
  memcpy((char *)key + info->fields[0].offset, &row->id.partition, sizeof row->id.partition);
  memcpy((char *)key + info->fields[1].offset, &row->id.uuid, sizeof row->id.uuid);
  if (row->kind == RECORD_KIND_stream) ((struct stream *)key)->attempt_index = row->attempt_index;
  return key;
}

static void collect_rows(struct engine *e, const struct call_list *bucket, struct buffer *rows) {
  if (!bucket->count) return;
  engine_lock(e);
  for (const struct call *c = bucket->first; c; c = c->next) {
    struct checked_row row = {.watched = c->watched, .look_id = c->look_id};
    for (size_t at = 0; c->look_id && at < c->seen_rows.len; at += sizeof row.seen) {
      memcpy(&row.seen, c->seen_rows.ptr + at, sizeof row.seen);
      buffer_append(rows, &row, sizeof row);
    }
  }
  engine_unlock(e);
}

static void wake_changed(struct engine *e, const struct checked_row *rows, uint32_t count,
                         struct arena *arena) {
  struct store_probe *probes = ARENA_ARRAY(arena, struct store_probe, count);
  for (uint32_t i = 0; i < count; i++)
    probes[i] =
        (struct store_probe){.kind = rows[i].seen.kind, .key = key_of(&rows[i].seen, arena)};
  bool failed = !reader_probe(e, probes, count);
  for (uint32_t i = 0; i < count; i++) {
    if (!failed && probes[i].value == rows[i].seen.version) continue;
    engine_lock(e);
    struct call *c = watch_bucket(e, rows[i].watched)->first;
    while (c && c->look_id != rows[i].look_id) c = c->next;
    if (c) watch_wake(e, c);
    engine_unlock(e);
  }
}

static void poll_rows(struct engine *e, struct arena *arena) {
  struct buffer collected;
  buffer_init(&collected);
  for (uint32_t i = 0; i < WATCH_BUCKETS; i++)
    collect_rows(e, &executor_of(e)->waiters.watches[i], &collected);
  const struct checked_row *rows = (const void *)collected.ptr;
  for (size_t at = 0, count = collected.len / sizeof *rows; at < count; at += ROWS_PER_PROBE) {
    size_t left = count - at;
    wake_changed(e, rows + at, left < ROWS_PER_PROBE ? (uint32_t)left : ROWS_PER_PROBE, arena);
    arena_reset(arena);
  }
  buffer_fini(&collected);
}

static bool is_end_of_log(struct engine *e, struct ff_str cursor, struct arena *arena) {
  struct store_session *session;
  struct ff_error error;
  const struct event **events;
  struct ff_bytes from = {cursor.ptr, cursor.len}, next;
  uint32_t count;
  bool dropped;
  if (service_store_silent(&error) || reader_take(e, &session, &error) != FF_OK) return false;
  enum ff_rc rc = store_read_log(session, arena, from, 1, &events, &count, &next, &dropped, &error);
  reader_give(e, session);
  return rc == FF_OK && !count && !dropped;
}

/* Idle subscriptions are all at the end of the log, so one read serves them all. */
static void poll_subscriptions(struct engine *e, struct arena *arena) {
  const struct call_list *bucket = watch_bucket(e, (struct exec_id){0});
  struct ff_str cursor = {NULL, 0};
  uint32_t count = 0;
  engine_lock(e);
  for (const struct call *c = bucket->last; c; c = c->previous)
    if (c->feed && c->look_id && !count++) cursor = arena_text(arena, subscribe_position(c));
  engine_unlock(e);
  if (!count) return;
  bool is_end = count > 1 && is_end_of_log(e, cursor, arena);
  engine_lock(e);
  for (struct call *c = bucket->first, *next; c; c = next) {
    next = c->next;
    if (!c->feed || !c->look_id) continue;
    if (!is_end || !text_equal(subscribe_position(c), cursor)) watch_wake(e, c);
  }
  engine_unlock(e);
}

void poll_watches(struct engine *e) {
  struct arena arena;
  arena_init(&arena);
  poll_rows(e, &arena);
  poll_subscriptions(e, &arena);
  arena_fini(&arena);
}
