/*
 * Divides a commit's inserts, updates and events into statements.
 *
 * Runs and events are sent by column (columns.h). Other records are sent as an array of whole rows,
 * which is also the fallback for runs and events.
 */
#include "record/tag_events.h"
#include "store/postgres/transaction.h"

#define ROWS_MAX 4096
#define SEPARATE_UPDATES_MAX 4

/* Encodes as many rows as one statement takes in c->out[0], and returns their number. */
static uint32_t encode_whole_rows(struct postgres_session *c, struct postgres_writes writes,
                                  enum postgres_shape_id shape) {
  enum record_kind kind = writes.items->record_kind;
  struct buffer *rows = &c->out[0], *header = &c->out[1];
  uint32_t count = 0;
  buffer_clear(rows);
  postgres_put_array(rows, c->types[kind][shape], writes.count);
  while (count < writes.count && count < ROWS_MAX && rows->len < POSTGRES_STATEMENT_BYTES) {
    const struct record_write *w = &writes.items[count++];
    postgres_put_row(c, rows, kind, shape, w->record, w->base_version);
  }
  buffer_clear(header);
  postgres_put_array(header, c->types[kind][shape], count);
  memcpy(rows->ptr, header->ptr, header->len);
  return count;
}

static void queue_encoded_rows(struct postgres_session *c, enum record_kind kind,
                               enum postgres_shape_id shape, uint32_t count) {
  struct postgres_param params[] = {{c->out[0].ptr, c->out[0].len}, postgres_param_i64(c, count)};
  (void)postgres_pipe_add(c, POSTGRES_ST_KIND(kind, POSTGRES_WRITE + shape), params,
                          shape == POSTGRES_CHANGE ? 2 : 1);
}

static void write_whole_rows(struct postgres_session *c, struct postgres_writes writes) {
  enum postgres_shape_id shape =
      writes.items->kind == RECORD_UPDATE ? POSTGRES_CHANGE : POSTGRES_ROW;
  for (uint32_t count = 0; writes.count; writes.items += count, writes.count -= count) {
    count = encode_whole_rows(c, writes, shape);
    queue_encoded_rows(c, writes.items->record_kind, shape, count);
  }
}

/* ---- runs ---- */

#define ANY_COLUMNS UINT64_MAX

/* Updates the runs whose entry in `changed` equals `wanted`, and sets those entries to 0. */
static void update_matching_runs(struct postgres_session *c, struct postgres_writes all,
                                 uint64_t *changed, uint64_t wanted) {
  struct record_write *items = arena_alloc(&c->scratch, all.count * sizeof *items);
  struct postgres_writes matching = {items, 0};
  uint64_t columns = 0;
  for (uint32_t i = 0; i < all.count; i++) {
    if (!changed[i] || (wanted != ANY_COLUMNS && changed[i] != wanted)) continue;
    items[matching.count++] = all.items[i];
    columns |= changed[i];
    changed[i] = 0;
  }
  if (matching.count && !postgres_update_columns(c, matching, columns, INT64_MAX))
    write_whole_rows(c, matching);
}

/* A commit often finishes some runs and claims others. Runs with the same change share most values,
 * which pays for a separate statement if there are many of them. */
static void update_runs(struct postgres_session *c, struct postgres_writes writes) {
  uint64_t *changed = ARENA_ARRAY(&c->scratch, uint64_t, writes.count);
  struct {
    uint64_t columns;
    uint32_t count;
  } groups[SEPARATE_UPDATES_MAX] = {{0}};
  for (uint32_t i = 0; i < writes.count; i++) {
    changed[i] = postgres_changed_columns(c, &writes.items[i]);
    for (size_t k = 0; k < ARRAY_LEN(groups); k++) {
      if (groups[k].count && groups[k].columns != changed[i]) continue;
      groups[k].columns = changed[i];
      groups[k].count++;
      break;
    }
  }
  for (size_t k = 0; k < ARRAY_LEN(groups); k++)
    if (groups[k].count >= POSTGRES_LARGE_BATCH)
      update_matching_runs(c, writes, changed, groups[k].columns);
  update_matching_runs(c, writes, changed, ANY_COLUMNS);
}

void postgres_write_rows(struct postgres_session *c, struct postgres_writes writes) {
  bool has_runs = writes.items->record_kind == RECORD_KIND_execution;
  if (has_runs && writes.items->kind == RECORD_UPDATE) update_runs(c, writes);
  else if (!has_runs || !postgres_insert_columns(c, writes)) write_whole_rows(c, writes);
}

/* ---- events ---- */

static const int16_t *plan_tags(struct postgres_session *c, const struct event *const *events,
                                uint32_t count) {
  if (!store_is_compact(&c->store->base)) return NULL;
  return tag_events_plan(events, count, &c->scratch);
}

static void queue_encoded_tag_events(struct postgres_session *c, const int16_t *plan,
                                     uint32_t count) {
  struct buffer *rows = &c->out[0], *array = &c->out[1];
  buffer_clear(array);
  postgres_put_array(array, OID_INT2, count);
  for (uint32_t i = 0; i < count; i++) {
    uint16_t earlier = __builtin_bswap16((uint16_t)plan[i]);
    postgres_put_i32(array, sizeof earlier);
    buffer_append(array, &earlier, sizeof earlier);
  }
  struct postgres_param params[] = {{array->ptr, array->len}, {rows->ptr, rows->len}};
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOG_TAGS), params, ARRAY_LEN(params));
}

void postgres_write_events(struct postgres_session *c, const struct event *const *events,
                           uint32_t count) {
  if (!count) return;
  struct record_write *writes = arena_alloc(&c->scratch, count * sizeof *writes);
  for (uint32_t i = 0; i < count; i++)
    writes[i] = (struct record_write){.record_kind = RECORD_KIND_event, .record = events[i]};
  const int16_t *tags = plan_tags(c, events, count);
  if (!tags && postgres_insert_columns(c, (struct postgres_writes){writes, count})) return;
  for (uint32_t sent = 0, rows = 0; sent < count; sent += rows) {
    rows =
        encode_whole_rows(c, (struct postgres_writes){writes + sent, count - sent}, POSTGRES_ROW);
    if (rows < count) tags = plan_tags(c, events + sent, rows);
    if (tags) queue_encoded_tag_events(c, tags, rows);
    else queue_encoded_rows(c, RECORD_KIND_event, POSTGRES_ROW, rows);
  }
}
