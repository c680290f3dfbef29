/*
 * Rebuilds the limit counters and the admission tree for imported runs: see import_limits.h.
 */
#include "engine/transfer/import_limits.h"

#include "base/error.h"
#include "op/limit/queue.h"
#include "store/calls.h"

static enum ff_rc fetch(struct transfer_side *to, struct arena *arena, enum record_kind kind,
                        const void *key, const void **out, struct ff_error *e) {
  struct record_get get = {.kind = kind, .key = key};
  int64_t now;
  TRY(store_fetch(to->reader, arena, &get, 1, NULL, 0, &now, e));
  *out = get.record;
  if (get.unreadable && e) *e = *get.unreadable;
  return get.unreadable ? get.unreadable->rc : FF_OK;
}

/* `read` is the stored record, or NULL. `record` must begin with a record_head. */
static enum ff_rc put(struct transfer_side *to, enum record_kind kind, const void *read,
                      void *record, struct ff_error *e) {
  struct record_head *head = record;
  uint64_t base = read ? ((const struct record_head *)read)->version : 0;
  struct record_write write = {read ? RECORD_UPDATE : RECORD_INSERT, kind, record, base, false};
  struct store_group group = {
      .changes.writes = &write, .changes.write_count = 1, .changes.valid_until = INT64_MAX};
  head->version = base + 1;
  TRY(store_apply(to->writer, &group, 1, e));
  if (group.outcome == STORE_APPLIED) return FF_OK;
  return error_set(e, FF_CODE_store_busy, "another process is writing to %s; try again", to->shown);
}

static enum ff_rc open_lane(struct transfer_side *to, struct arena *arena, struct ff_str lane_id,
                            struct ff_error *e) {
  const void *read;
  TRY(fetch(to, arena, RECORD_KIND_lane, &(struct lane){.lane_id = lane_id}, &read, e));
  const struct lane *lane = read;
  if (!lane || lane->has_queues) return FF_OK;
  struct lane *changed = arena_copy(arena, lane, sizeof *lane);
  changed->has_queues = 1;
  return put(to, RECORD_KIND_lane, lane, changed, e);
}

static enum ff_rc count_share(struct transfer_side *to, struct arena *arena, const struct queue *q,
                              struct ff_error *e) {
  struct lane_share *s = ARENA_NEW(arena, struct lane_share);
  const void *read;
  record_init(RECORD_KIND_lane_share, s);
  s->lane_id = q->lane_id;
  s->name = part_name(queue_name(q));
  TRY(fetch(to, arena, RECORD_KIND_lane_share, s, &read, e));
  if (read) memcpy(s, read, sizeof *s);
  s->queues++;
  return put(to, RECORD_KIND_lane_share, read, s, e);
}

enum ff_rc import_queues(struct transfer_side *to, struct arena *arena, const struct execution *x,
                         struct ff_error *e) {
  struct queue rows[PLACE_PARTS_MAX];
  uint32_t count = uuid_is_nil(x->queue_id) ? 0 : queue_rows(arena, x, rows);
  for (uint32_t i = 0; i < count; i++) {
    const void *read;
    TRY(fetch(to, arena, RECORD_KIND_queue, &rows[i], &read, e));
    TRY(put(to, RECORD_KIND_queue, read, &rows[i], e));
    if (!read && part_is_share(queue_name(&rows[i]))) TRY(count_share(to, arena, &rows[i], e));
  }
  return count ? open_lane(to, arena, x->lane_id, e) : FF_OK;
}

/* *out is a copy of the stored limit, or a new one. */
static enum ff_rc edit_limit(struct transfer_side *to, struct arena *arena, struct ff_str name,
                             const void **read, struct named_limit **out, struct ff_error *e) {
  struct named_limit *l = *out = ARENA_NEW(arena, struct named_limit);
  record_init(RECORD_KIND_named_limit, l);
  l->name = name;
  TRY(fetch(to, arena, RECORD_KIND_named_limit, l, read, e));
  if (*read) memcpy(l, *read, sizeof *l);
  return FF_OK;
}

static enum ff_rc count_slot(struct transfer_side *to, struct arena *arena, struct ff_str name,
                             bool running, bool open, struct ff_error *e) {
  const void *read;
  struct named_limit *l;
  TRY(edit_limit(to, arena, name, &read, &l, e));
  l->running += running;
  l->open += open;
  l->next_due_at = 1; /* a shard must report the slot to home */
  return put(to, RECORD_KIND_named_limit, read, l, e);
}

enum ff_rc import_throttled_step(struct transfer_side *to, struct arena *arena,
                                 const struct step *s, struct ff_error *e) {
  const void *read;
  struct named_limit *l;
  if (!text_present(s->throttled_by)) return FF_OK;
  TRY(edit_limit(to, arena, s->throttled_by, &read, &l, e));
  l->steps_wait = 1;
  l->next_due_at = 1;
  return put(to, RECORD_KIND_named_limit, read, l, e);
}

enum ff_rc import_places(struct transfer_side *to, struct arena *arena, const struct execution *x,
                         struct ff_error *e) {
  struct ff_str place = x->place, of_steps = x->step_slots;
  bool running = execution_runs(x), open = execution_is_open(x);
  for (struct ff_str part; (running || open) && place_next(&place, &part);)
    if (!part_is_share(part))
      TRY(count_slot(to, arena, part_name(part), running, open && !part_is_parents(part), e));
  for (struct ff_str part; place_next(&of_steps, &part);)
    TRY(count_slot(to, arena, part_name(part), true, !part_is_parents(part), e));
  return FF_OK;
}
