/*
 * See newest_finished.h.
 */
#include "store/sqlite/newest_finished.h"

#include "store/sqlite/recent.h"
#include "store/sqlite/sqlite.h"

enum { RUNS_PER_SEARCH = 32768 };

/* Lowers the bound until it reaches a finished run. Concurrent searches each store a valid bound. */
static enum ff_rc search_tables(struct sqlite_session *c, uint8_t number,
                                struct newest_in_part *part, struct ff_error *e) {
  int64_t until = part->stored_until ? part->stored_until : INT64_MAX, written = part->written;
  bool is_tight = false;
  sqlite3_stmt *st;
  TRY(sqlite_table_view(c, e));
  TRY(sqlite_prepare_fixed(c, SQLITE_FIXED_NEWEST_OUTCOMES, &st, e));
  sqlite3_bind_int(st, 1, number);
  sqlite3_bind_int64(st, 2, until);
  for (uint32_t seen = 0; seen < RUNS_PER_SEARCH && !is_tight; seen++) {
    bool has_row = sqlite3_step(st) == SQLITE_ROW;
    until = has_row ? add_saturating(sqlite3_column_int64(st, 0), 1) : 1;
    is_tight = until <= written + 1 || sqlite3_column_int(st, 1);
  }
  int code = sqlite3_reset(st);
  if (code) return sqlite_error(c->store, c->db, code, "scan", e);
  part->stored_until = until;
  part->is_tight = is_tight;
  return FF_OK;
}

enum ff_rc newest_finished_skip(struct sqlite_session *c, struct record_scan *s,
                                struct arena *arena, struct ff_error *e) {
  const struct execution *from = s->from;
  struct newest_in_part *part = &c->store->recent->newest_finished.parts[from->kind_part];
  if (!part->is_tight) TRY(search_tables(c, from->kind_part, part, e));
  int64_t until = part->stored_until, written = part->written;
  if (!until) return FF_OK;
  if (until <= written) until = add_saturating(written, 1);
  if (s->after && from->created_at < until) return FF_OK;
  struct execution *start = ARENA_NEW(arena, struct execution);
  start->kind_part = from->kind_part;
  start->created_at = until;
  s->from = start;
  s->after = true;
  return FF_OK;
}
