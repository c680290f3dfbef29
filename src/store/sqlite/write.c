/*
 * Writing the tables: one group of changes inside the open transaction.
 *
 * The tables follow what the log of the store has acknowledged already, so nothing is refused here: a
 * row that is not as it was left, because somebody wrote to the file with a tool, makes the caller
 * write again with `clear`, which takes whatever is there away first.
 */
#include "store/sqlite/flush.h"

#include <stdlib.h>

static const struct record_head *head_of(const void *record) {
  return record;
}

/* The cold column, from parameter `at` on; answers the next free parameter. */
static int bind_cold(struct sqlite_session *c, struct sqlite_prepared *p, int at,
                     enum record_kind kind, const void *record) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  const struct record_info *info = &record_infos[kind];
  if (!info->has_cold) return at;
  struct ff_str cold = {NULL, 0};
  if (memcmp((const uint8_t *)record + layout->hot_size,
             (const uint8_t *)layout->blank + layout->hot_size, info->size - layout->hot_size))
    cold = record_cold_encode(kind, record, p->writes_short_rows, &c->scratch);
  if (cold.ptr) {
    sqlite3_bind_text(p->st, at, cold.ptr, (int)cold.len, SQLITE_STATIC);
    p->bound[at] = SQLITE_BOUND_OTHER;
  } else if (p->bound[at] != SQLITE_BOUND_NULL) {
    sqlite3_bind_null(p->st, at);
    p->bound[at] = SQLITE_BOUND_NULL;
  }
  return at + 1;
}

static int bind_key(struct sqlite_prepared *p, int at, const struct record_write *w) {
  const struct record_info *info = &record_infos[w->record_kind];
  for (unsigned i = 0; i < info->key_count; i++)
    sqlite_bind_field(p, at++, &info->fields[i], w->record);
  return at;
}

static enum ff_rc change_by(struct sqlite_session *c, const struct record_write *w,
                            enum sqlite_statement which, int *code, struct ff_error *e) {
  const struct sqlite_layout *layout = sqlite_layout(w->record_kind);
  struct sqlite_prepared *p;
  TRY(sqlite_prepare_kind(c, w->record_kind, which, &p, e));
  int at = 1;
  if (which == SQLITE_ST_UPDATE) {
    at = sqlite_bind_fields(p, at, layout->open, layout->open_count, w->record);
    at = bind_cold(c, p, at, w->record_kind, w->record);
  } else if (which == SQLITE_ST_MOVE) {
    at = sqlite_bind_fields(p, at, layout->moving, layout->moving_count, w->record);
  }
  if (w->kind == RECORD_UPDATE)
    sqlite3_bind_int64(p->st, at++, (int64_t)head_of(w->record)->version);
  at = bind_key(p, at, w);
  sqlite3_bind_int64(p->st, at, (int64_t)w->base_version);
  *code = sqlite3_step(p->st);
  if (*code == SQLITE_DONE && sqlite3_changes(c->db) == 0) *code = SQLITE_CONSTRAINT;
  sqlite3_reset(p->st);
  return FF_OK;
}

/* An UPDATE or DELETE. *code is SQLITE_DONE, SQLITE_CONSTRAINT when the row is not there in that
 * version, or the failure. */
static enum ff_rc change_one(struct sqlite_session *c, const struct record_write *w, int *code,
                             struct ff_error *e) {
  bool update = w->kind == RECORD_UPDATE;
  *code = SQLITE_CONSTRAINT;
  if (update && sqlite_is_still(w->record_kind, w->record))
    TRY(change_by(c, w, SQLITE_ST_MOVE, code, e));
  if (*code == SQLITE_CONSTRAINT)
    TRY(change_by(c, w, update ? SQLITE_ST_UPDATE : SQLITE_ST_DELETE, code, e));
  sqlite_rest(c->store);
  return FF_OK;
}

/* Like change_one, for SQLITE_UPDATE_ROWS updates of executions. */
static enum ff_rc update_runs(struct sqlite_session *c, const struct record_write **writes,
                              int *code, struct ff_error *e) {
  const struct sqlite_layout *layout = sqlite_layout(RECORD_KIND_execution);
  struct sqlite_prepared *p;
  TRY(sqlite_prepare_kind(c, RECORD_KIND_execution, SQLITE_ST_UPDATE_RUNS, &p, e));
  for (int i = 0, at = 1; i < SQLITE_UPDATE_ROWS; i++) {
    const struct record_write *w = writes[i];
    at = sqlite_bind_fields(p, at, layout->open, layout->open_count, w->record);
    at = bind_cold(c, p, at, w->record_kind, w->record);
    sqlite3_bind_int64(p->st, at++, (int64_t)head_of(w->record)->version);
    at = bind_key(p, at, w);
    sqlite3_bind_int64(p->st, at++, (int64_t)w->base_version);
  }
  sqlite3_set_last_insert_rowid(c->db, 0);
  *code = sqlite3_step(p->st);
  bool has_updated_all =
      sqlite3_changes(c->db) == SQLITE_UPDATE_ROWS && !sqlite3_last_insert_rowid(c->db);
  if (*code == SQLITE_DONE && !has_updated_all) *code = SQLITE_CONSTRAINT;
  sqlite3_reset(p->st);
  sqlite_rest(c->store);
  return FF_OK;
}

static enum ff_rc change_all(struct sqlite_session *c, const struct store_group *g,
                             enum record_write_kind kind, int *code, struct ff_error *e) {
  const struct record_write *runs[SQLITE_UPDATE_ROWS];
  unsigned count = 0;
  for (uint32_t i = 0; i < g->changes.write_count && *code == SQLITE_DONE; i++) {
    const struct record_write *w = &g->changes.writes[i];
    if (w->kind != kind) continue;
    if (kind == RECORD_UPDATE && w->record_kind == RECORD_KIND_execution) runs[count++] = w;
    else TRY(change_one(c, w, code, e));
    if (count < SQLITE_UPDATE_ROWS) continue;
    TRY(update_runs(c, runs, code, e));
    count = 0;
  }
  for (unsigned i = 0; i < count && *code == SQLITE_DONE; i++) TRY(change_one(c, runs[i], code, e));
  return FF_OK;
}

static enum ff_rc clear_one(struct sqlite_session *c, enum record_kind kind, const void *record,
                            int *code, struct ff_error *e) {
  struct record_write w = {.record_kind = kind, .record = record};
  struct sqlite_prepared *p;
  TRY(sqlite_prepare_kind(c, kind, SQLITE_ST_CLEAR, &p, e));
  bind_key(p, 1, &w);
  *code = sqlite3_step(p->st);
  sqlite3_reset(p->st);
  return FF_OK;
}

/* Records of one kind to be inserted, with the same columns: several rows a statement, which saves opening its
 * indexes for each. */
struct insert_queue {
  enum record_kind kind;
  enum sqlite_columns columns;
  unsigned count;
  const void *records[SQLITE_INSERT_ROWS_MAX];
};

static int bind_row(struct sqlite_session *c, struct sqlite_prepared *p, int at,
                    const struct insert_queue *q, const void *record) {
  const struct sqlite_layout *layout = sqlite_layout(q->kind);
  const struct sqlite_column_list *list = &layout->inserted[q->columns];
  at = sqlite_bind_fields(p, at, list->fields, list->count, record);
  if (!layout->log) sqlite3_bind_int64(p->st, at++, (int64_t)head_of(record)->version);
  return list->has_cold ? bind_cold(c, p, at, q->kind, record) : at;
}

static enum ff_rc insert_queued(struct sqlite_session *c, struct insert_queue *q, int *code,
                                struct ff_error *e) {
  static const unsigned sizes[] = SQLITE_INSERT_ROWS;
  unsigned first = SQLITE_ST_INSERT + SQLITE_INSERT_SIZES * (unsigned)q->columns;
  unsigned size = SQLITE_INSERT_SIZES - 1;
  for (unsigned done = 0; done < q->count && *code == SQLITE_DONE;) {
    struct sqlite_prepared *p;
    while (sizes[size] > q->count - done) size--;
    unsigned rows = sizes[size];
    TRY(sqlite_prepare_kind(c, q->kind, (enum sqlite_statement)(first + size), &p, e));
    int at = 1;
    for (unsigned i = 0; i < rows; i++) at = bind_row(c, p, at, q, q->records[done + i]);
    *code = sqlite3_step(p->st);
    sqlite3_reset(p->st);
    sqlite_rest(c->store);
    done += rows;
  }
  q->count = 0;
  return FF_OK;
}

static enum ff_rc insert_later(struct sqlite_session *c, enum record_kind kind, const void *record,
                               struct insert_queue *queues, int *code, struct ff_error *e) {
  struct insert_queue *q = &queues[kind * SQLITE_COLUMNS_COUNT + sqlite_columns_for(kind, record)];
  q->records[q->count++] = record;
  return q->count == SQLITE_INSERT_ROWS_MAX ? insert_queued(c, q, code, e) : FF_OK;
}

static enum ff_rc clear_all(struct sqlite_session *c, const struct store_group *g, int *code,
                            struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  for (uint32_t i = 0; i < g->changes.write_count && !rc && *code == SQLITE_DONE; i++)
    rc = clear_one(c, g->changes.writes[i].record_kind, g->changes.writes[i].record, code, e);
  for (uint32_t i = 0; i < g->changes.event_count && !rc && *code == SQLITE_DONE; i++)
    rc = clear_one(c, RECORD_KIND_event, g->changes.events[i], code, e);
  return rc;
}

/* Deletions and changes first, so that no insertion meets a key that this group gives up. */
static enum ff_rc write_records(struct sqlite_session *c, const struct store_group *g, bool clear,
                                int *code, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  if (!clear) TRY(change_all(c, g, RECORD_DELETE, code, e));
  if (!clear) TRY(change_all(c, g, RECORD_UPDATE, code, e));
  enum { QUEUES = RECORD_KIND_COUNT * SQLITE_COLUMNS_COUNT };
  struct insert_queue *queues = heap_alloc(QUEUES * sizeof *queues);
  for (unsigned i = 0; i < QUEUES; i++) {
    struct insert_queue *q = &queues[i];
    q->kind = (enum record_kind)(i / SQLITE_COLUMNS_COUNT);
    q->columns = (enum sqlite_columns)(i % SQLITE_COLUMNS_COUNT);
    q->count = 0;
  }
  for (uint32_t i = 0; i < g->changes.write_count && !rc && *code == SQLITE_DONE; i++) {
    const struct record_write *w = &g->changes.writes[i];
    if (w->kind == RECORD_INSERT || (clear && w->kind == RECORD_UPDATE))
      rc = insert_later(c, w->record_kind, w->record, queues, code, e);
  }
  for (uint32_t i = 0; i < g->changes.event_count && !rc && *code == SQLITE_DONE; i++)
    rc = insert_later(c, RECORD_KIND_event, g->changes.events[i], queues, code, e);
  for (unsigned i = 0; i < QUEUES && !rc && *code == SQLITE_DONE; i++)
    rc = insert_queued(c, &queues[i], code, e);
  free(queues);
  return rc;
}

enum ff_rc sqlite_write_group(struct sqlite_session *c, const struct store_group *g, bool clear,
                              bool *as_expected, struct ff_error *e) {
  int code = SQLITE_DONE;
  enum ff_rc rc = clear ? clear_all(c, g, &code, e) : FF_OK;
  if (!rc && code == SQLITE_DONE) rc = write_records(c, g, clear, &code, e);
  arena_reset(&c->scratch);
  if (code == SQLITE_IOERR_FSYNC) sqlite_poison(c->store, code);
  *as_expected = code == SQLITE_DONE;
  if (!rc && code != SQLITE_DONE && (clear || (code & 0xff) != SQLITE_CONSTRAINT))
    rc = sqlite_error(c->store, c->db, code, "write", e);
  return rc;
}
