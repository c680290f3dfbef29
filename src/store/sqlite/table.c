/*
 * Reading the tables: keys and index ranges, over a connection that never writes.
 *
 * What the tables hold may be behind what was acknowledged: fetch.c puts the two together. A
 * view of the tables lives only inside one fetch, so that no idle reader ever keeps the write-ahead
 * log from being used again.
 */
#include "record/eligible_key.h"
#include "store/sqlite/sqlite.h"

enum ff_rc sqlite_table_view(struct sqlite_session *c, struct ff_error *e) {
  if (c->viewing) return FF_OK;
  if (c->store->target.memory) pthread_mutex_lock(&c->store->memory_lock);
  c->viewing = true;
  int code = sqlite_run_fixed(c, SQLITE_FIXED_BEGIN);
  return code ? sqlite_error(c->store, c->db, code, "begin", e) : FF_OK;
}

void sqlite_table_leave(struct sqlite_session *c) {
  if (!c->viewing) return;
  if (!sqlite3_get_autocommit(c->db)) sqlite_run_fixed(c, SQLITE_FIXED_COMMIT);
  if (c->store->target.memory) pthread_mutex_unlock(&c->store->memory_lock);
  c->viewing = false;
}

/* A row that does not parse is an answer like another, not a failed fetch. */
static void load(sqlite3_stmt *st, enum record_kind kind, struct arena *arena, const void **record,
                 const struct ff_error **unreadable) {
  struct ff_error why;
  *record = NULL;
  *unreadable = NULL;
  if (sqlite_row_load(st, kind, arena, record, &why)) *unreadable = store_error_keep(&why, arena);
}

enum ff_rc sqlite_table_get(struct sqlite_session *c, struct arena *arena, struct record_get *g,
                            struct ff_error *e) {
  g->record = NULL;
  g->unreadable = NULL;
  struct sqlite_prepared *p;
  TRY(sqlite_table_view(c, e));
  TRY(sqlite_prepare_kind(c, g->kind, SQLITE_ST_GET, &p, e));
  const struct record_info *info = &record_infos[g->kind];
  for (int i = 0; i < info->key_count; i++) sqlite_bind_field(p, i + 1, &info->fields[i], g->key);
  enum ff_rc rc = FF_OK;
  int code = sqlite3_step(p->st);
  if (code == SQLITE_ROW) load(p->st, g->kind, arena, &g->record, &g->unreadable);
  else if (code != SQLITE_DONE) rc = sqlite_error(c->store, c->db, code, "read", e);
  sqlite3_reset(p->st);
  return rc;
}

static enum ff_rc take_row(sqlite3_stmt *st, struct arena *arena, struct record_scan *s,
                           struct ff_error *e) {
  const void *record;
  const struct ff_error *unreadable;
  load(st, index_infos[s->index].kind, arena, &record, &unreadable);
  if (unreadable) return store_scan_step_over(s, unreadable, arena, e);
  store_scan_push(s, record, arena);
  return FF_OK;
}

/* The rows of one level of a scan, behind what the scan holds already. */
static enum ff_rc scan_level(struct sqlite_session *c, struct arena *arena, struct record_scan *s,
                             unsigned level, struct ff_error *e) {
  const struct index_info *info = &index_infos[s->index];
  struct sqlite_prepared *p;
  TRY(sqlite_prepare_scan(c, s, level, &p, e));
  unsigned first = 0, end = info->prefix_count;
  if (level) sqlite_scan_run(s->index, level, &first, &end);
  for (unsigned i = 0; i < end; i++)
    sqlite_bind_field(p, (int)i + 1, info->parts[i].field, s->from);
  enum ff_rc rc = FF_OK;
  int code = SQLITE_DONE;
  while (!rc && s->count < s->limit && (code = sqlite3_step(p->st)) == SQLITE_ROW)
    rc = take_row(p->st, arena, s, e);
  if (!rc && code != SQLITE_DONE && code != SQLITE_ROW)
    rc = sqlite_error(c->store, c->db, code, "scan", e);
  sqlite3_reset(p->st);
  return rc;
}

static void bind_text(sqlite3_stmt *st, int at, struct ff_str text) {
  sqlite3_bind_text(st, at, text.len ? text.ptr : "", (int)text.len, SQLITE_STATIC);
}

static enum ff_rc scan_keys(struct sqlite_session *c, struct arena *arena, struct record_scan *s,
                            struct ff_error *e) {
  const struct execution *from = s->from;
  sqlite3_stmt *st;
  int code = SQLITE_ROW;
  TRY(sqlite_prepare_fixed(c, SQLITE_FIXED_ELIGIBLE_KEYS, &st, e));
  bind_text(st, 1, from->lane_id);
  bind_text(st, 2, from->required_capabilities);
  while (s->count < s->limit && (code = sqlite3_step(st)) == SQLITE_ROW) {
    const void *id = sqlite3_column_blob(st, 3);
    if ((size_t)sqlite3_column_bytes(st, 3) != sizeof from->id) continue; /* corrupt */
    struct execution *run = eligible_key_new(s, arena);
    run->priority = sqlite3_column_int(st, 0);
    run->created_at = sqlite3_column_int64(st, 1);
    run->partition = (uint16_t)sqlite3_column_int(st, 2);
    memcpy(&run->id, id, sizeof run->id);
    store_scan_push(s, run, arena);
  }
  s->complete = code == SQLITE_DONE;
  enum ff_rc rc = FF_OK;
  if (!s->complete && code != SQLITE_ROW) rc = sqlite_error(c->store, c->db, code, "scan", e);
  sqlite3_reset(st);
  return rc;
}

enum ff_rc sqlite_table_scan(struct sqlite_session *c, struct arena *arena, struct record_scan *s,
                             struct ff_error *e) {
  store_scan_reset(s);
  TRY(sqlite_table_view(c, e));
  if (s->listing) return sqlite_list_lines(c, arena, s, e);
  if (s->keys_only) return scan_keys(c, arena, s, e);
  unsigned first = s->after ? 1 : 0, last = s->after ? sqlite_scan_levels(s->index) : 0;
  for (unsigned level = first; level <= last && s->count < s->limit; level++)
    TRY(scan_level(c, arena, s, level, e));
  s->complete = s->count < s->limit;
  return FF_OK;
}
