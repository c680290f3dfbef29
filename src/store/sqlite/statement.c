/*
 * The SQL of every prepared statement, generated from the record tables, and its cache per session.
 *
 * Statements name their columns and their index (INDEXED BY), so that no planner statistics and no
 * added column can change what they do. Nothing here runs SQL except the statements without
 * parameters.
 */
#include "store/sqlite/connection.h"

#include "record/finished_scan.h"
#include "store/sql.h"

#include <stdlib.h>

/* ---- one row by key or by row ---- */

static const char *row_column(const struct sqlite_layout *layout) {
  return layout->log ? layout->hot[0]->name : "row";
}

static void append_select(enum record_kind kind, struct buffer *out) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  buffer_printf(out, "SELECT %s,%s", row_column(layout), layout->log ? "0" : "version");
  for (unsigned i = 0; i < layout->hot_count; i++) buffer_printf(out, ",%s", layout->hot[i]->name);
  if (record_infos[kind].has_cold) buffer_append_c(out, ",cold");
  buffer_printf(out, " FROM %s", record_infos[kind].name);
}

static void append_key(enum record_kind kind, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  for (unsigned i = 0; i < info->key_count; i++)
    buffer_printf(out, "%s%s=?", i ? " AND " : "", info->fields[i].name);
}

/* The columns that a list omits get their defaults. */
static void append_insert(enum record_kind kind, unsigned rows, unsigned which_list,
                          struct buffer *out) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  const struct sqlite_column_list *list = &layout->inserted[which_list];
  /* FAIL: a conflict undoes the whole group anyway, so no statement needs to be able to undo
   * itself. */
  buffer_printf(out, "INSERT OR FAIL INTO %s(", record_infos[kind].name);
  unsigned count = list->count, columns = count;
  for (unsigned i = 0; i < count; i++)
    buffer_printf(out, "%s%s", i ? "," : "", list->fields[i]->name);
  if (!layout->log) buffer_append_c(out, ",version"), columns++;
  if (list->has_cold) buffer_append_c(out, ",cold"), columns++;
  buffer_append_c(out, ")VALUES");
  for (unsigned row = 0; row < rows; row++) {
    buffer_append_c(out, row ? ",(" : "(");
    for (unsigned i = 0; i < columns; i++) buffer_append_c(out, i ? ",?" : "?");
    buffer_append_char(out, ')');
  }
}

static void append_update(enum record_kind kind, struct buffer *out) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  buffer_printf(out, "UPDATE %s SET ", record_infos[kind].name);
  for (unsigned i = 0; i < layout->hot_count; i++)
    if (!(layout->hot[i]->flags & FIELD_FIXED)) buffer_printf(out, "%s=?,", layout->hot[i]->name);
  if (record_infos[kind].has_cold) buffer_append_c(out, "cold=?,");
  buffer_append_c(out, "version=? WHERE ");
}

/* The change of most executions touches few of their indexes; which it cannot touch is known of a column that it
 * leaves out, because that is still at its default. */
static void append_move(enum record_kind kind, struct buffer *out) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  buffer_printf(out, "UPDATE %s SET ", record_infos[kind].name);
  for (unsigned i = 0; i < layout->moving_count; i++)
    buffer_printf(out, "%s=?,", layout->moving[i]->name);
  buffer_append_c(out, "version=? WHERE ");
  for (unsigned i = 0; i < layout->still_count; i++)
    buffer_printf(out, "%s%s AND ", layout->still[i]->name,
                  layout->still[i]->flags & FIELD_OPT ? " IS NULL" : "=0");
  if (record_infos[kind].has_cold) buffer_append_c(out, "cold IS NULL AND ");
}

/* Unlike separate UPDATEs, an upsert opens the indexes only once for all rows. The column created_at never changes, so
 * its parameter carries the expected version. The caller must roll back if a row was inserted. */
static void append_update_runs(struct buffer *out) {
  const struct sqlite_layout *layout = sqlite_layout(RECORD_KIND_execution);
  buffer_append_c(out, "INSERT OR FAIL INTO execution(");
  for (unsigned i = 0; i < layout->open_count; i++)
    buffer_printf(out, "%s,", layout->open[i]->name);
  buffer_append_c(out, "cold,version,partition,id,created_at)VALUES");
  for (unsigned row = 0; row < SQLITE_UPDATE_ROWS; row++) {
    buffer_append_c(out, row ? ",(" : "(");
    for (unsigned i = 0; i < layout->open_count; i++) buffer_append_c(out, "?,");
    buffer_append_c(out, "?,?,?,?,?)");
  }
  buffer_append_c(out, "ON CONFLICT(partition,id)DO UPDATE SET ");
  for (unsigned i = 0; i < layout->open_count; i++)
    buffer_printf(out, "%s=excluded.%s,", layout->open[i]->name, layout->open[i]->name);
  buffer_append_c(out,
                  "cold=excluded.cold,version=excluded.version WHERE version=excluded.created_at");
}

void sqlite_kind_sql(enum record_kind kind, enum sqlite_statement which, struct buffer *out) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  const char *name = record_infos[kind].name;
  static const unsigned rows[] = SQLITE_INSERT_ROWS;
  if (which >= SQLITE_ST_INSERT && which <= SQLITE_ST_INSERT_LAST) {
    unsigned nth = (unsigned)(which - SQLITE_ST_INSERT);
    append_insert(kind, rows[nth % SQLITE_INSERT_SIZES], nth / SQLITE_INSERT_SIZES, out);
    return;
  }
  switch (which) {
    case SQLITE_ST_GET:
      append_select(kind, out);
      if (!layout->log) buffer_printf(out, " INDEXED BY %s_key", name);
      buffer_append_c(out, " WHERE ");
      append_key(kind, out);
      return;
    case SQLITE_ST_UPDATE: append_update(kind, out); break;
    case SQLITE_ST_UPDATE_RUNS: append_update_runs(out); return;
    case SQLITE_ST_MOVE: append_move(kind, out); break;
    case SQLITE_ST_DELETE:
    case SQLITE_ST_CLEAR: buffer_printf(out, "DELETE FROM %s WHERE ", name); break;
    default: INVARIANT(!"an insert");
  }
  append_key(kind, out);
  if (which != SQLITE_ST_CLEAR) buffer_append_c(out, " AND version=?");
}

/* ---- index ranges ---- */

void sqlite_index_name(enum index_id index, struct buffer *out) {
  const struct index_info *info = &index_infos[index];
  if (info->when == INDEX_PRIMARY) buffer_printf(out, "%s_key", record_infos[info->kind].name);
  else buffer_append_c(out, index_infos[index_entries(index)].name);
}

/* The `+` keeps the planner from taking the condition for the start of the range. */
void sqlite_index_condition(enum index_id index, struct buffer *out) {
  const struct index_info *info = &index_infos[index];
  const char *name = info->when_field->name;
  if (info->when == INDEX_SET) buffer_printf(out, "%s IS NOT NULL", name);
  if (info->when == INDEX_EQ) buffer_printf(out, "%s=%u", name, info->when_value);
  if (info->when == INDEX_ABOVE) buffer_printf(out, "+%s>%u", name, info->when_value);
  if (info->unless_field) buffer_printf(out, " AND +%s=0", info->unless_field->name);
}

/* A comparison of row values reads every entry that equals them. For a lane and its capabilities that is a whole
 * backlog, so each has a level of its own. */
static bool begins_run(const struct index_info *info, unsigned part) {
  if (part == info->prefix_count) return true;
  if (info == &index_infos[INDEX_execution_eligible_all] && part == 1) return true;
  return info->parts[part].descending != info->parts[part - 1].descending;
}

unsigned sqlite_scan_levels(enum index_id index) {
  const struct index_info *info = &index_infos[index];
  unsigned levels = 0;
  for (unsigned i = info->prefix_count; i < info->part_count; i++) levels += begins_run(info, i);
  return levels;
}

void sqlite_scan_run(enum index_id index, unsigned level, unsigned *first, unsigned *end) {
  const struct index_info *info = &index_infos[index];
  unsigned run = sqlite_scan_levels(index) - level; /* level 1 compares the last run */
  unsigned at = info->prefix_count;
  for (unsigned skipped = 0;; skipped++) {
    *first = at;
    do at++;
    while (at < info->part_count && !begins_run(info, at));
    *end = at;
    if (skipped == run) return;
  }
}

static void append_tuple(const struct index_info *info, unsigned first, unsigned end, bool marks,
                         struct buffer *out) {
  if (end - first > 1) buffer_append_char(out, '(');
  for (unsigned i = first; i < end; i++)
    buffer_printf(out, "%s%s", i > first ? "," : "", marks ? "?" : info->parts[i].field->name);
  if (end - first > 1) buffer_append_char(out, ')');
}

/* `IS` finds absent values too; it uses the index exactly as `=` does. */
static void append_equal(enum index_id index, unsigned part, const char **glue,
                         struct buffer *out) {
  const struct field *f = index_infos[index].parts[part].field;
  bool nullable = (f->flags & FIELD_OPT) || (f->type == FIELD_TEXT && !(f->flags & FIELD_KEY));
  buffer_append_c(out, *glue);
  sql_append_index_part(out, index, part, "%s", f->name);
  buffer_append_c(out, nullable ? " IS " : "=");
  sql_append_index_part(out, index, part, "?");
  *glue = " AND ";
}

static void append_scan(enum index_id index, unsigned level, bool backwards, bool has_index,
                        const char *filter, struct buffer *out) {
  const struct index_info *info = &index_infos[index];
  append_select(info->kind, out);
  if (!has_index || (sqlite_layout(info->kind)->log && info->when == INDEX_PRIMARY)) {
    buffer_append_c(out, " NOT INDEXED");
  } else {
    buffer_append_c(out, " INDEXED BY ");
    sqlite_index_name(index, out);
  }
  const char *glue = " WHERE ";
  if (info->when_field) {
    buffer_append_c(out, glue);
    sqlite_index_condition(index, out);
    glue = " AND ";
  }
  for (unsigned i = 0; i < info->prefix_count; i++) append_equal(index, i, &glue, out);
  if (level > 0) {
    unsigned first, end;
    sqlite_scan_run(index, level, &first, &end);
    for (unsigned i = info->prefix_count; i < first; i++)
      append_equal(index, i, &glue, out);
    buffer_append_c(out, glue);
    append_tuple(info, first, end, false, out);
    buffer_append_char(out, info->parts[first].descending != backwards ? '<' : '>');
    append_tuple(info, first, end, true, out);
  }
  if (filter) buffer_printf(out, "%s%s", glue, filter);
  buffer_append_c(out, " ORDER BY ");
  for (unsigned i = info->prefix_count; i < info->part_count; i++)
    buffer_printf(out, "%s%s%s", i > info->prefix_count ? "," : "", info->parts[i].field->name,
                  info->parts[i].descending != backwards ? " DESC" : "");
}

void sqlite_scan_sql(enum index_id index, unsigned level, bool backwards, bool has_index,
                     struct buffer *out) {
  append_scan(index, level, backwards, has_index, NULL, out);
}

/* ---- lines of ready runs ---- */

/* Selects the first entry that equals the parameters in its first `equal` parts, and whose next part passes `test`. */
static void append_line_seek(enum index_id index, unsigned equal, const char *test,
                             struct buffer *out) {
  const struct index_info *info = &index_infos[index];
  for (unsigned i = 0; i < info->part_count; i++) {
    buffer_append_c(out, i ? "," : "SELECT ");
    sql_append_index_part(out, index, i, "%s", info->parts[i].field->name);
  }
  buffer_printf(out, " FROM %s INDEXED BY %s", record_infos[info->kind].name, info->name);
  for (unsigned i = 0; i <= equal; i++) {
    buffer_append_c(out, i ? " AND " : " WHERE ");
    sql_append_index_part(out, index, i, "%s", info->parts[i].field->name);
    buffer_printf(out, "%s?%u", i < equal ? "=" : test, i + 1);
  }
  if (info->when_field) buffer_append_c(out, " AND "), sqlite_index_condition(index, out);
  for (unsigned i = equal; i < info->part_count; i++)
    buffer_printf(out, "%s%u%s", i > equal ? "," : " ORDER BY ", i + 1,
                  info->parts[i].descending ? " DESC" : "");
  buffer_append_c(out, " LIMIT 1");
}

/* A comparison of row values would read the whole current line, so there is a seek for each part. */
static void append_next_line(enum index_id index, unsigned parts, struct buffer *out) {
  while (parts--) {
    buffer_append_c(out, "SELECT * FROM (");
    append_line_seek(index, parts, ">", out);
    buffer_append_c(out, parts ? ") UNION ALL " : ")");
  }
}

static void append_key_scan(enum index_id index, struct buffer *out) {
  buffer_append_c(out, "SELECT priority,created_at,\"partition\",id FROM (");
  sqlite_scan_sql(index, 0, false, true, out); /* SQLite flattens it */
  buffer_append_c(out, ") ORDER BY priority DESC,created_at,\"partition\",id");
}

static void append_position_scan(enum index_id index, struct buffer *out) {
  buffer_append_c(out, "SELECT created_at,\"partition\",id FROM (");
  sqlite_scan_sql(index, 1, false, true, out);
  buffer_append_c(out, ") ORDER BY created_at,\"partition\",id LIMIT -1 OFFSET ?");
}

/* ---- the rest ---- */

static void fixed_sql(enum sqlite_fixed_statement which, struct buffer *out) {
  static const char *const texts[SQLITE_FIXED_COUNT] = {
      [SQLITE_FIXED_BEGIN] = "BEGIN",
      [SQLITE_FIXED_BEGIN_WRITE] = "BEGIN EXCLUSIVE", /* in WAL mode, the same as IMMEDIATE */
      [SQLITE_FIXED_COMMIT] = "COMMIT",
      [SQLITE_FIXED_ROLLBACK] = "ROLLBACK",
      [SQLITE_FIXED_LOG_END] = "SELECT max(event_id) FROM event",
      [SQLITE_FIXED_LOG_OLDEST] = "SELECT min(event_id) FROM event",
      [SQLITE_FIXED_LOG_MARK] = "SELECT value FROM meta WHERE name='" SQLITE_META_EVENT_MARK "'",
      [SQLITE_FIXED_TRIM_BOUND] =
          "SELECT event_id FROM event ORDER BY event_id DESC LIMIT 1 OFFSET ?",
      [SQLITE_FIXED_TRIM] =
          "SELECT event_id,at FROM event WHERE event_id<=? ORDER BY event_id LIMIT ?",
      [SQLITE_FIXED_REDO_MARK] = "SELECT value FROM meta WHERE name='" SQLITE_META_REDO_MARK "'",
      [SQLITE_FIXED_MARK_SET] = "INSERT INTO meta(name,value)VALUES('" SQLITE_META_EVENT_MARK
                                "',?)ON CONFLICT(name)DO UPDATE SET value=excluded.value",
      [SQLITE_FIXED_REDO_SET] = "INSERT INTO meta(name,value)VALUES('" SQLITE_META_REDO_MARK
                                "',?)ON CONFLICT(name)DO UPDATE SET value=excluded.value",
      [SQLITE_FIXED_NEWEST_OUTCOMES] =
          "SELECT created_at,terminal_outcome FROM execution INDEXED BY execution_created "
          "WHERE kind_part=? AND created_at<? ORDER BY created_at DESC",
      [SQLITE_FIXED_EVENT_DELETE] = "DELETE FROM event WHERE event_id=?",
      [SQLITE_FIXED_TRIM_DELETE] = "DELETE FROM event WHERE event_id<=?",
  };
  if (which == SQLITE_FIXED_LOG_READ) {
    append_select(RECORD_KIND_event, out);
    buffer_append_c(out, " WHERE event_id>? ORDER BY event_id LIMIT ?");
  } else if (which == SQLITE_FIXED_ELIGIBLE_KEYS) {
    append_key_scan(INDEX_execution_eligible, out);
  } else if (which == SQLITE_FIXED_READY_POSITIONS) {
    append_position_scan(INDEX_execution_ready, out);
  } else if (which == SQLITE_FIXED_QUEUED_POSITIONS) {
    append_position_scan(INDEX_execution_queued, out);
  } else if (which == SQLITE_FIXED_PARKED_POSITIONS) {
    append_position_scan(INDEX_execution_task_held, out);
  } else if (which == SQLITE_FIXED_FIRST_LINE) {
    append_line_seek(INDEX_execution_ready, 0, ">=", out);
  } else if (which == SQLITE_FIXED_NEXT_LINE) {
    append_next_line(INDEX_execution_ready, index_infos[INDEX_execution_ready].prefix_count, out);
  } else if (which == SQLITE_FIXED_FIRST_ROOT) {
    append_line_seek(INDEX_queue_by_lane, 0, ">=", out);
  } else if (which == SQLITE_FIXED_NEXT_ROOT) {
    append_next_line(INDEX_queue_by_lane, 2, out);
  } else {
    buffer_append_c(out, texts[which]);
  }
}

static enum ff_rc prepare(struct sqlite_session *c, const struct buffer *sql, sqlite3_stmt **out,
                          struct ff_error *e) {
  int code =
      sqlite3_prepare_v3(c->db, sql->ptr, (int)sql->len, SQLITE_PREPARE_PERSISTENT, out, NULL);
  return code ? sqlite_error(c->store, c->db, code, "prepare", e) : FF_OK;
}

static enum ff_rc prepare_bound(struct sqlite_session *c, const struct buffer *sql,
                                struct sqlite_prepared *out, struct ff_error *e) {
  enum ff_rc rc = prepare(c, sql, &out->st, e);
  if (!rc) out->bound = heap_zalloc((size_t)sqlite3_bind_parameter_count(out->st) + 1);
  out->writes_short_rows = store_is_compact(&c->store->base);
  return rc;
}

enum ff_rc sqlite_prepare_kind(struct sqlite_session *c, enum record_kind kind,
                               enum sqlite_statement which, struct sqlite_prepared **out,
                               struct ff_error *e) {
  struct sqlite_prepared *slot = *out = &c->kinds[kind][which];
  if (slot->st) return FF_OK;
  struct buffer sql;
  buffer_init(&sql);
  sqlite_kind_sql(kind, which, &sql);
  enum ff_rc rc = prepare_bound(c, &sql, slot, e);
  buffer_fini(&sql);
  return rc;
}

int sqlite_has_index(sqlite3 *db, enum index_id index, bool *has) {
  sqlite3_stmt *st;
  int code = sqlite3_prepare_v2(db, "SELECT 1 FROM sqlite_schema WHERE type='index' AND name=?", -1,
                                &st, NULL);
  if (code) return code;
  sqlite3_bind_text(st, 1, index_infos[index].name, -1, SQLITE_STATIC);
  *has = sqlite3_step(st) == SQLITE_ROW;
  return sqlite3_finalize(st);
}

enum ff_rc sqlite_prepare_scan(struct sqlite_session *c, const struct record_scan *s,
                               unsigned level, struct sqlite_prepared **out, struct ff_error *e) {
  enum index_id index = s->index;
  INVARIANT(level < SQLITE_SCAN_LEVELS);
  struct sqlite_prepared *slot = *out = s->may_skip_unfinished
                                            ? &c->finished_scans[s->backwards][level]
                                            : &c->scans[s->backwards][index][level];
  if (slot->st) return FF_OK;
  struct buffer sql;
  bool has_index = true;
  int code = SQLITE_OK;
  /* A file that is read as an older program left it. */
  if (!c->store->db && index_is_rare(index)) code = sqlite_has_index(c->db, index, &has_index);
  if (code) return sqlite_error(c->store, c->db, code, "read the schema", e);
  buffer_init(&sql);
  append_scan(index, level, s->backwards, has_index,
              s->may_skip_unfinished ? FINISHED_SCAN_SQLITE : NULL, &sql);
  enum ff_rc rc = prepare_bound(c, &sql, slot, e);
  buffer_fini(&sql);
  return rc;
}

enum ff_rc sqlite_prepare_fixed(struct sqlite_session *c, enum sqlite_fixed_statement which,
                                sqlite3_stmt **out, struct ff_error *e) {
  sqlite3_stmt **slot = &c->fixed[which];
  if (!*slot) {
    struct buffer sql;
    buffer_init(&sql);
    fixed_sql(which, &sql);
    enum ff_rc rc = prepare(c, &sql, slot, e);
    buffer_fini(&sql);
    if (rc) return rc;
  }
  *out = *slot;
  return FF_OK;
}

int sqlite_run_fixed(struct sqlite_session *c, enum sqlite_fixed_statement which) {
  sqlite3_stmt *st;
  if (sqlite_prepare_fixed(c, which, &st, NULL)) return sqlite3_errcode(c->db);
  int code = sqlite3_step(st);
  int last = sqlite3_reset(st);
  return code == SQLITE_DONE || code == SQLITE_ROW ? SQLITE_OK : (last ? last : code);
}

static void finalize(struct sqlite_prepared *p) {
  sqlite3_finalize(p->st);
  free(p->bound);
}

void sqlite_finalize_all(struct sqlite_session *c) {
  for (unsigned i = 0; i < SQLITE_FIXED_COUNT; i++) sqlite3_finalize(c->fixed[i]);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    for (unsigned i = 0; i < SQLITE_ST_COUNT; i++) finalize(&c->kinds[kind][i]);
  for (unsigned index = 0; index < INDEX_COUNT; index++)
    for (unsigned i = 0; i < SQLITE_SCAN_LEVELS; i++) {
      finalize(&c->scans[false][index][i]);
      finalize(&c->scans[true][index][i]);
    }
  for (unsigned i = 0; i < SQLITE_SCAN_LEVELS; i++) {
    finalize(&c->finished_scans[false][i]);
    finalize(&c->finished_scans[true][i]);
  }
}
