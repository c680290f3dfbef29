/*
 * Applying groups of writes: checked against the rows in memory, written to the redo log, and only then
 * seen by anybody.
 *
 * The one place that decides whether a write took effect. When the log could not be written the outcome
 * is unknown, and the store refuses all further work: the next opening finds out.
 */
#include "store/sqlite/entry.h"
#include "store/sqlite/recent.h"
#include "store/sqlite/sqlite.h"

#include <stdlib.h>

/* What is staged of all groups, and what there is room for. */
struct staged {
  struct memory_stage *stages;
  struct memory_event **events;
  const struct event **event_records;
  uint32_t stage_count, event_count;
};

/* A key of which the memory knows nothing: the tables tell. */
static enum ff_rc know(struct sqlite_session *c, const struct record_write *w, struct ff_error *e) {
  struct sqlite_recent *r = c->store->recent;
  if (sqlite_recent_find(r, w->record_kind, w->record)) return FF_OK;
  struct record_get get = {.kind = w->record_kind, .key = w->record};
  if (!w->surely_new) TRY(sqlite_table_get(c, &c->scratch, &get, e));
  if (get.unreadable) {
    if (e) *e = *get.unreadable;
    return get.unreadable->rc;
  }
  (void)sqlite_recent_learn(r, w->record_kind, w->record, get.record);
  return FF_OK;
}

static enum ff_rc know_all(struct sqlite_session *c, const struct store_group *groups,
                           uint32_t count, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  for (uint32_t g = 0; g < count && !rc; g++)
    for (uint32_t i = 0; i < groups[g].changes.write_count && !rc; i++)
      rc = know(c, &groups[g].changes.writes[i], e);
  sqlite_table_leave(c);
  return rc;
}

static void stage(struct sqlite_session *c, struct store_group *g, struct staged *s) {
  struct memory_data *rows = c->store->recent->rows;
  g->outcome = STORE_CONFLICT;
  if (g->changes.valid_until != INT64_MAX && sqlite_clock(c->store) >= g->changes.valid_until)
    return;
  if (!memory_group_stage(rows, g, &s->stages[s->stage_count])) return;
  g->outcome = STORE_APPLIED;
  s->stage_count += g->changes.write_count;
  for (uint32_t i = 0; i < g->changes.event_count; i++, s->event_count++) {
    s->event_records[s->event_count] = g->changes.events[i];
    s->events[s->event_count] =
        memory_event_new(rows, g->changes.events[i], rows->event_next + s->event_count);
  }
}

static void stage_all(struct sqlite_session *c, struct store_group *groups, uint32_t count,
                      struct staged *s) {
  uint32_t writes = 0, events = 0;
  for (uint32_t g = 0; g < count; g++) {
    writes += groups[g].changes.write_count;
    events += groups[g].changes.event_count;
  }
  s->stages = ARENA_ARRAY(&c->scratch, struct memory_stage, writes + 1);
  s->events = ARENA_ARRAY(&c->scratch, struct memory_event *, events + 1);
  s->event_records = ARENA_ARRAY(&c->scratch, const struct event *, events + 1);
  for (uint32_t g = 0; g < count; g++) stage(c, &groups[g], s);
}

/* From here on everybody sees it. */
static void enter(struct sqlite_recent *r, const struct staged *s, uint64_t sequence) {
  struct memory_data *rows = r->rows;
  pthread_rwlock_wrlock(&rows->lock);
  memory_group_enter(rows, s->stages, s->stage_count);
  for (uint32_t i = 0; i < s->stage_count; i++) {
    struct memory_row *row = s->stages[i].row;
    /* A row that is deleted and inserted again isn't new: the tables can have records that it owns. */
    bool is_new = s->stages[i].write->kind == RECORD_INSERT && row->written != sequence;
    if (is_new || !row->data) row->born = row->data ? sequence : 0;
    row->written = sequence;
    if (row->kind == RECORD_KIND_execution && row->data)
      newest_finished_note(&r->newest_finished, s->stages[i].write->record);
  }
  r->entered = sequence;
  for (uint32_t i = 0; i < s->event_count; i++)
    memory_event_enter(rows, s->events[i], s->event_records[i]);
  pthread_rwlock_unlock(&rows->lock);
}

/* The entry is not on the medium for certain: as if nothing had been tried. */
static void take_back(struct memory_data *rows, const struct staged *s) {
  memory_group_unstage(rows, s->stages, s->stage_count);
  for (uint32_t i = 0; i < s->event_count; i++) memory_event_free(rows, s->events[i]);
}

static void unknown(struct sqlite_store *s, struct store_group *groups, uint32_t count) {
  sqlite_poison(s, SQLITE_IOERR_WRITE);
  for (uint32_t g = 0; g < count; g++)
    if (groups[g].outcome == STORE_APPLIED) groups[g].outcome = STORE_UNKNOWN;
}

/* Erased rows aren't needed again, so an erasure replaces cached rows instead of filling the cache. */
static size_t cache_target(const struct sqlite_recent *r, const struct staged *s) {
  for (uint32_t i = 0; i < s->stage_count; i++) {
    const struct record_write *w = s->stages[i].write;
    const struct execution *run = w->record_kind == RECORD_KIND_execution ? w->record : NULL;
    if (w->record_kind == RECORD_KIND_erasure || (run && run->erasing)) return r->keep_bytes / 4;
  }
  return r->keep_bytes;
}

static enum ff_rc apply(struct sqlite_session *c, struct store_group *groups, uint32_t count,
                        struct ff_error *e) {
  struct sqlite_store *s = c->store;
  struct staged staged = {0};
  TRY(sqlite_flush_room(s, e));
  TRY(know_all(c, groups, count, e));
  stage_all(c, groups, count, &staged);
  if (staged.stage_count + staged.event_count == 0) return FF_OK;
  struct sqlite_entry *entry = sqlite_entry_new(staged.stages, staged.stage_count, staged.events,
                                                staged.event_count, &c->scratch);
  bool certain;
  enum ff_rc rc = sqlite_flush_log(s, entry, &certain, e);
  if (rc) {
    free(entry);
    if (certain) take_back(s->recent->rows, &staged);
    else unknown(s, groups, count);
    return certain ? rc : FF_OK;
  }
  enter(s->recent, &staged, entry->sequence);
  entry->last_event = s->recent->rows->event_next - 1;
  sqlite_flush_later(s, entry);
  sqlite_recent_evict(s->recent, cache_target(s->recent, &staged),
                      2 * (staged.stage_count + staged.event_count) + 16);
  return FF_OK;
}

enum ff_rc sqlite_apply(struct store_session *session, struct store_group *groups,
                        uint32_t group_count, struct ff_error *e) {
  struct sqlite_session *c = sqlite_session_of(session);
  INVARIANT(c->writer);
  if (group_count == 0) return FF_OK;
  enum ff_rc rc = sqlite_usable(c->store, e);
  if (!rc) rc = apply(c, groups, group_count, e);
  arena_reset(&c->scratch);
  c->rests = 0;
  return rc;
}
