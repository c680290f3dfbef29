/*
 * Lists the lines of ready runs that the tables have (record/ready.h), with one seek for each line.
 *
 * The tables lag behind the rows in memory, so fetch.c adds the lines of those rows.
 */
#include "record/ready.h"
#include "store/sqlite/sqlite.h"

/* Reading a corrupt row's BLOB as text would convert it, and continue_after would never get past that row. */
static struct ff_str column_text(sqlite3_stmt *st, int column) {
  bool is_blob = sqlite3_column_type(st, column) == SQLITE_BLOB;
  const char *text = is_blob ? sqlite3_column_blob(st, column) : sqlite3_column_text(st, column);
  return text_of(text ? text : "", (size_t)sqlite3_column_bytes(st, column));
}

struct ready_line sqlite_read_line(sqlite3_stmt *st, bool is_root) {
  if (is_root)
    return (struct ready_line){
        .lane_id = column_text(st, 0), .required = column_text(st, 1), .is_root = true};
  return (struct ready_line){.lane_id = column_text(st, 0),
                             .task = column_text(st, 1),
                             .kind_offer = (uint8_t)sqlite3_column_int(st, 2),
                             .required = column_text(st, 3),
                             .attempt_state = (uint8_t)sqlite3_column_int(st, 4),
                             .priority = sqlite3_column_int(st, 5),
                             .created_at = sqlite3_column_int64(st, 6)};
}

/* Binds the stored values themselves, so that the listing also advances past a corrupt row. */
static void continue_after(sqlite3_stmt *row, sqlite3_stmt *next) {
  sqlite3_value *values[INDEX_PARTS_MAX];
  int count = sqlite3_bind_parameter_count(next);
  for (int i = 0; i < count; i++) values[i] = sqlite3_value_dup(sqlite3_column_value(row, i));
  sqlite3_reset(row);
  for (int i = 0; i < count; i++) {
    INVARIANT(values[i]);
    sqlite3_bind_value(next, i + 1, values[i]);
    sqlite3_value_free(values[i]);
  }
}

static enum ff_rc list_index(struct sqlite_session *c, bool roots, struct arena *arena,
                             struct ready_listing *listing, struct ff_error *e) {
  sqlite3_stmt *first, *next;
  enum ff_rc rc = FF_OK;
  int code = SQLITE_ROW;
  TRY(sqlite_prepare_fixed(c, roots ? SQLITE_FIXED_FIRST_ROOT : SQLITE_FIXED_FIRST_LINE, &first,
                           e));
  TRY(sqlite_prepare_fixed(c, roots ? SQLITE_FIXED_NEXT_ROOT : SQLITE_FIXED_NEXT_LINE, &next, e));
  for (size_t at = 0; at < listing->lanes.count && code == SQLITE_ROW;) {
    struct ff_str lane = listing->lanes.items[at++];
    sqlite3_stmt *st = first;
    sqlite3_bind_text(st, 1, lane.ptr, (int)lane.len, SQLITE_STATIC);
    for (; (code = sqlite3_step(st)) == SQLITE_ROW; st = next) {
      struct ready_line line = sqlite_read_line(st, roots);
      size_t reached = ready_listing_seek(listing, line.lane_id);
      if (reached > at) at = reached;
      if (!ready_listing_add(listing, &line, arena)) break;
      continue_after(st, next);
    }
    if (code != SQLITE_ROW && code != SQLITE_DONE)
      rc = sqlite_error(c->store, c->db, code, "scan", e);
    sqlite3_reset(st);
  }
  return rc;
}

enum ff_rc sqlite_list_lines(struct sqlite_session *c, struct arena *arena, struct record_scan *s,
                             struct ff_error *e) {
  ready_listing_reset(s);
  TRY(list_index(c, false, arena, s->listing, e));
  return list_index(c, true, arena, s->listing, e);
}
