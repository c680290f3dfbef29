/*
 * The SQL of every statement, made from the record and index tables.
 *
 * A statement takes whole batches as arrays, so there is one per kind and purpose, whatever a
 * batch's size. An unexpected row count calls raise_conflict, whose error ends the pipeline before its
 * COMMIT, in the same round trip.
 */
#include "store/postgres/sql.h"

#include <stdio.h>

#include "record/finished_scan.h"
#include "store/postgres/event_pack.h"
#include "store/postgres/index_key.h"
#include "store/postgres/key_lookup.h"

/* unnest($1::a[],$2::b[]…) of the key columns, and of a version behind them when asked. */
static void unnest_keys(struct buffer *out, enum record_kind kind, bool version) {
  const struct record_info *info = &record_infos[kind];
  buffer_append_c(out, "unnest(");
  for (unsigned i = 0; i < info->key_count; i++)
    buffer_printf(out, "%s$%u::%s[]", i ? "," : "", i + 1, postgres_type(&info->fields[i]));
  if (version) buffer_printf(out, ",$%u::int8[]", info->key_count + 1u);
  buffer_append_char(out, ')');
}

static void key_names(struct buffer *out, enum record_kind kind) {
  const struct record_info *info = &record_infos[kind];
  for (unsigned i = 0; i < info->key_count; i++)
    buffer_printf(out, "%s\"%s\"", i ? "," : "", info->fields[i].name);
}

static void key_join(struct buffer *out, enum record_kind kind, const char *a, const char *b) {
  const struct record_info *info = &record_infos[kind];
  for (unsigned i = 0; i < info->key_count; i++) {
    const char *name = info->fields[i].name;
    buffer_printf(out, "%s%s.\"%s\"=%s.\"%s\"", i ? " AND " : "", a, name, b, name);
  }
}

/* By all columns of the table aside but texts, which may be NULL: one of its indexes begins so. */
static void aside_join(struct buffer *out) {
  const struct record_info *info = &record_infos[POSTGRES_ASIDE_KIND];
  const char *glue = "";
  for (unsigned i = 0; i < info->field_count; i++, glue = " AND ") {
    const struct field *f = &info->fields[i];
    if (!postgres_field_is_aside(f) || f->type == FIELD_TEXT) continue;
    buffer_printf(out, "%ss.\"%s\"=t.\"%s\"", glue, f->name, f->name);
  }
}

/* Keys come sorted, rows are locked in that order: two sessions that load the same rows never wait
 * for each other crosswise. */
static void get_sql(const char *schema, enum record_kind kind, const char *lock,
                    struct buffer *out) {
  buffer_append_c(out, "SELECT k.ord,");
  if (postgres_can_omit_data(kind))
    buffer_append_c(out, "t.\"version\",t.\"partition\",t.execution_id,"
                         "CASE WHEN $3::bool THEN '' ELSE t.data END,"
                         "CASE WHEN $3::bool THEN octet_length(t.data) ELSE 0 END::int8");
  else postgres_columns(out, kind, "t");
  buffer_append_c(out, " FROM ");
  unnest_keys(out, kind, false);
  buffer_append_c(out, " WITH ORDINALITY AS k(");
  key_names(out, kind);
  buffer_append_c(out, ",ord) JOIN ");
  /* A plain join reads the whole index of a table that ANALYZE has found empty, including its dead
   * entries. Events and limits are read from more than one table, so they can't use the lookup. */
  if (kind != RECORD_KIND_event && kind != RECORD_KIND_named_limit) {
    buffer_append_c(out, "LATERAL (SELECT t.*");
    postgres_key_lookup(schema, kind, out);
    buffer_printf(out, "%s) t ON true ORDER BY k.ord", lock);
    return;
  }
  if (kind == RECORD_KIND_event) postgres_all_events_source(schema, out);
  else postgres_read_source(out, schema, kind);
  buffer_append_c(out, " AS t ON ");
  key_join(out, kind, "t", "k");
  buffer_append_c(out, " ORDER BY k.ord");
  buffer_append_c(out, lock);
}

static void count_sql(const char *schema, enum record_kind kind, struct buffer *out) {
  buffer_append_c(out, "SELECT count(*) FROM ");
  unnest_keys(out, kind, false);
  buffer_append_c(out, " AS k(");
  key_names(out, kind);
  buffer_append_c(out, "),LATERAL (SELECT");
  postgres_key_lookup(schema, kind, out);
  buffer_append_c(out, ") found");
}

static void insert_columns(struct buffer *out, enum record_kind kind) {
  const struct postgres_layout *l = postgres_layout(kind);
  const struct postgres_shape *s = &l->shapes[POSTGRES_ROW];
  for (unsigned i = 0; i < s->count; i++)
    buffer_printf(out, "%s\"%s\"", i ? "," : "", s->fields[i]->name);
  if (!l->log) buffer_append_c(out, ",\"version\"");
  if (s->cold) buffer_append_c(out, ",\"cold\"");
}

/* The columns of the table aside. */
static void aside_columns(struct buffer *out, const char *alias) {
  const struct record_info *info = &record_infos[POSTGRES_ASIDE_KIND];
  const char *glue = "";
  for (unsigned i = 0; i < info->field_count; i++) {
    if (!postgres_field_is_aside(&info->fields[i])) continue;
    buffer_printf(out, "%s%s\"%s\"", glue, alias, info->fields[i].name);
    glue = ",";
  }
}

void postgres_insert_end(const char *schema, enum record_kind kind, struct buffer *out) {
  if (kind != POSTGRES_ASIDE_KIND) return;
  buffer_append_c(out, " RETURNING ");
  aside_columns(out, "");
  buffer_append_c(out, ") INSERT INTO ");
  postgres_table(out, schema, record_infos[POSTGRES_ASIDE_KIND].name, "_fixed");
  buffer_append_char(out, '(');
  aside_columns(out, "");
  buffer_append_c(out, ") SELECT * FROM i");
}

void postgres_fill_aside(const char *schema, struct buffer *out) {
  const char *name = record_infos[POSTGRES_ASIDE_KIND].name;
  buffer_append_c(out, "INSERT INTO ");
  postgres_table(out, schema, name, "_fixed");
  buffer_append_char(out, '(');
  aside_columns(out, "");
  buffer_append_c(out, ") SELECT ");
  aside_columns(out, "t.");
  buffer_append_c(out, " FROM ");
  postgres_table(out, schema, name, "");
  buffer_append_c(out, " AS t WHERE NOT EXISTS (SELECT 1 FROM ");
  postgres_table(out, schema, name, "_fixed");
  buffer_append_c(out, " AS s WHERE ");
  aside_join(out);
  buffer_append_c(out, ");\n");
}

void postgres_insert_begin(const char *schema, enum record_kind kind, struct buffer *out) {
  if (postgres_layout(kind)->log) {
    buffer_append_c(out, "WITH l AS MATERIALIZED (");
    postgres_horizon_hold(schema, out);
    buffer_append_c(out, ") ");
  }
  if (kind == POSTGRES_ASIDE_KIND) buffer_append_c(out, "WITH i AS (");
  buffer_append_c(out, "INSERT INTO ");
  postgres_table(out, schema, record_infos[kind].name, "");
  buffer_append_char(out, '(');
}

/* $1 rows. */
static void insert_sql(const char *schema, enum record_kind kind, struct buffer *out) {
  const struct postgres_layout *l = postgres_layout(kind);
  char type[POSTGRES_NAME_MAX + 1];
  postgres_insert_begin(schema, kind, out);
  insert_columns(out, kind);
  if (l->log) buffer_printf(out, ",\"%s\"", l->hot[0]->name);
  buffer_append_c(out, ") SELECT r.*");
  if (l->log) {
    buffer_append_c(out, ",nextval(");
    postgres_event_sequence(schema, out);
    buffer_append_char(out, ')');
  }
  buffer_printf(out, " FROM %sunnest($1::", l->log ? "l," : "");
  postgres_type_name(kind, POSTGRES_ROW, type);
  postgres_table(out, schema, type, "");
  buffer_append_c(out, "[]) r");
  postgres_insert_end(schema, kind, out);
}

void postgres_conflict_ddl(const char *schema, struct buffer *out) {
  buffer_append_c(out, "CREATE OR REPLACE FUNCTION ");
  postgres_table(out, schema, "raise_conflict", "");
  buffer_append_c(out, "(reason text) RETURNS bool LANGUAGE plpgsql "
                       "SET search_path=pg_catalog,pg_temp AS $$BEGIN RAISE serialization_failure "
                       "USING MESSAGE=reason||'; FlowFabric retries automatically';END$$;\n");
}

void postgres_else_conflict(const char *schema, const char *reason, struct buffer *out) {
  buffer_append_c(out, " THEN true ELSE ");
  postgres_table(out, schema, "raise_conflict", "");
  buffer_printf(out, "('%s') END", reason);
}

void postgres_deadline_sql(const char *schema, unsigned param, struct buffer *out) {
  buffer_printf(out, "CASE WHEN " POSTGRES_CLOCK_MS "<$%u::int8", param);
  postgres_else_conflict(schema, "a lease or deadline expired during the transaction", out);
}

static void expect_count(const char *schema, struct buffer *out, unsigned param) {
  buffer_printf(out, " SELECT CASE WHEN count(*)=$%u::int8", param);
  postgres_else_conflict(schema, POSTGRES_ROW_CHANGED, out);
  buffer_append_c(out, " FROM u");
}

/* $1 rows, $2 how many. */
static void update_sql(const char *schema, enum record_kind kind, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  const struct postgres_shape *s = &postgres_layout(kind)->shapes[POSTGRES_CHANGE];
  char type[POSTGRES_NAME_MAX + 1];
  buffer_append_c(out, "WITH u AS (UPDATE ");
  postgres_table(out, schema, info->name, "");
  buffer_append_c(out, " AS t SET \"version\"=k.\"version\"");
  for (unsigned i = info->key_count; i < s->count; i++)
    buffer_printf(out, ",\"%s\"=k.\"%s\"", s->fields[i]->name, s->fields[i]->name);
  if (s->cold) buffer_append_c(out, ",\"cold\"=k.\"cold\"");
  if (kind == RECORD_KIND_execution) postgres_append_stamp(out, "k.eligibility_state");
  buffer_append_c(out, " FROM unnest($1::");
  postgres_type_name(kind, POSTGRES_CHANGE, type);
  postgres_table(out, schema, type, "");
  buffer_append_c(out, "[]) k WHERE ");
  postgres_key_match(schema, kind, out);
  buffer_append_c(out, " AND t.\"version\"=k.\"base_version\" RETURNING ");
  if (kind == RECORD_KIND_named_limit) postgres_stripes_delete(schema, out);
  else buffer_append_c(out, "1)");
  expect_count(schema, out, 2);
}

static void delete_sql(const char *schema, enum record_kind kind, struct buffer *out) {
  buffer_append_c(out, "WITH u AS (DELETE FROM ");
  postgres_table(out, schema, record_infos[kind].name, "");
  buffer_append_c(out, " AS t USING ");
  unnest_keys(out, kind, true);
  buffer_append_c(out, " AS k(");
  key_names(out, kind);
  buffer_append_c(out, ",base_version) WHERE ");
  postgres_key_match(schema, kind, out);
  buffer_append_c(out, " AND t.\"version\"=k.base_version RETURNING ");
  if (kind == POSTGRES_ASIDE_KIND) {
    aside_columns(out, "t.");
    buffer_append_c(out, "),a AS (");
    postgres_delete_aside(schema, out);
    buffer_append_char(out, ')');
  } else if (kind == RECORD_KIND_named_limit) {
    postgres_stripes_delete(schema, out);
  } else {
    buffer_append_c(out, "1)");
  }
  expect_count(schema, out, record_infos[kind].key_count + 2u);
}

/* That rows still have these versions; they are locked, as if they were loaded. */
static void prove_sql(const char *schema, enum record_kind kind, bool free, struct buffer *out) {
  buffer_append_c(out, "WITH u AS (SELECT 1 FROM ");
  unnest_keys(out, kind, true);
  buffer_append_c(out, " AS k(");
  key_names(out, kind);
  buffer_append_c(out, ",base_version) JOIN ");
  postgres_table(out, schema, record_infos[kind].name, "");
  buffer_append_c(out, " AS t ON ");
  postgres_key_match(schema, kind, out);
  buffer_append_c(out, " WHERE t.\"version\"=k.base_version FOR NO KEY UPDATE OF t");
  buffer_append_c(out, free ? " SKIP LOCKED)" : ")");
  expect_count(schema, out, record_infos[kind].key_count + 2u);
}

/* ---- scans ---- */

/* The condition that a part [first, end) of the order lies behind the parameters; all of one
 * direction, so a row comparison does it in one index condition. */
static void behind(struct buffer *out, const struct index_info *info, char alias, unsigned first,
                   unsigned end, bool backwards) {
  buffer_append_char(out, '(');
  for (unsigned i = first; i < end; i++)
    buffer_printf(out, "%s%c.\"%s\"", i > first ? "," : "", alias, info->parts[i].field->name);
  buffer_printf(out, ")%c(", info->parts[first].descending != backwards ? '<' : '>');
  for (unsigned i = first; i < end; i++)
    buffer_printf(out, "%s$%u::%s", i > first ? "," : "", i + 1,
                  postgres_type(info->parts[i].field));
  buffer_append_char(out, ')');
}

static void order_by(struct buffer *out, const struct index_info *info, char alias,
                     bool backwards) {
  for (unsigned i = info->prefix_count; i < info->part_count; i++)
    buffer_printf(out, "%s%c.\"%s\"%s", i > info->prefix_count ? "," : "", alias,
                  info->parts[i].field->name,
                  info->parts[i].descending != backwards ? " DESC" : "");
}

/* For a scan of event_by_execution. The result has to be sorted, so the ordinary rows are limited first. */
static void run_events_source(const char *schema, bool many, bool after, struct buffer *out) {
  const char *created_at = many ? "k.p1" : "$1::int8", *run_id = many ? "k.p3" : "$3::uuid";
  const char *limit = after ? "$5::int8" : "$4::int8";
  buffer_append_c(out, "((SELECT ");
  postgres_columns(out, RECORD_KIND_event, "event");
  buffer_append_c(out, " FROM ");
  postgres_table(out, schema, "event", "");
  buffer_printf(out,
                " WHERE execution_created_at=%s AND \"partition\"=%s AND execution_id=%s%s"
                " ORDER BY event_id LIMIT %s) UNION ALL ",
                created_at, many ? "k.p2" : "$2::int4", run_id,
                after ? " AND event_id>$4::int8" : "", many ? "k.n" : limit);
  postgres_packed_run_source(schema, created_at, run_id, out);
  buffer_append_char(out, ')');
}

static bool scans_many(unsigned bits) {
  return bits == POSTGRES_SCAN_MANY || bits == POSTGRES_SCAN_MANY_LOCKED ||
         bits == POSTGRES_SCAN_MANY_BACKWARDS;
}

/* Rows whose parts before `equal` are those of the parameters and whose parts [equal, end), if any,
 * lie behind them. The limit is the last parameter. */
static void scan_arm(const char *schema, unsigned stored, unsigned equal, unsigned end,
                     unsigned bits, const char *filter, struct buffer *out) {
  enum index_id index = postgres_declared_index(stored);
  const struct index_info *info = &index_infos[index];
  bool is_check = bits == POSTGRES_SCAN_PROVE_EMPTY;
  bool many = is_check || scans_many(bits);
  bool backwards = many ? bits == POSTGRES_SCAN_MANY_BACKWARDS : bits & POSTGRES_SCAN_BACKWARDS;
  bool locks = many ? bits == POSTGRES_SCAN_MANY_LOCKED : bits & POSTGRES_SCAN_LOCK;
  const char *glue = " WHERE ";
  char alias = postgres_index_is_aside(index) ? 's' : 't';
  buffer_append_c(out, "SELECT ");
  if (locks) postgres_fresh_columns(out, info->kind, "t");
  else if (!is_check) postgres_columns(out, info->kind, "t");
  buffer_append_c(out, " FROM ");
  if (index == INDEX_event_by_execution) run_events_source(schema, many, end > equal, out);
  else if (info->kind == RECORD_KIND_event && !index_is_rare(index))
    postgres_all_events_source(schema, out);
  else postgres_read_source(out, schema, info->kind);
  buffer_append_c(out, " AS t");
  if (alias == 's') {
    buffer_append_c(out, " JOIN ");
    postgres_table(out, schema, record_infos[info->kind].name, "_fixed");
    buffer_append_c(out, " AS s ON ");
    key_join(out, info->kind, "t", "s");
  }
  unsigned joined = stored == POSTGRES_LINE_INDEX ? info->prefix_count : 0;
  if (joined) buffer_printf(out, " WHERE %s", postgres_line_condition(many)), glue = " AND ";
  for (unsigned i = joined; i < equal; i++, glue = " AND ") {
    const struct field *f = info->parts[i].field;
    char value[96];
    buffer_append_c(out, glue);
    snprintf(value, sizeof value, "%c.\"%s\"", alias, f->name);
    postgres_append_index_key(out, index, i, value);
    buffer_append_char(out, '=');
    if (many) snprintf(value, sizeof value, "k.p%u", i + 1);
    else snprintf(value, sizeof value, "$%u::%s", i + 1, postgres_type(f));
    postgres_append_index_key(out, index, i, value);
  }
  if (end > equal)
    buffer_append_c(out, glue), behind(out, info, alias, equal, end, backwards), glue = " AND ";
  postgres_append_index_condition(out, info, glue, "t.");
  if (filter) buffer_printf(out, " AND %s", filter);
  buffer_append_c(out, " ORDER BY ");
  order_by(out, info, alias, backwards);
  if (many) buffer_append_c(out, is_check ? " LIMIT 1" : " LIMIT k.n");
  else buffer_printf(out, " LIMIT $%u::int8", (end > equal ? info->part_count : equal) + 1u);
  /* What a rival has locked is about to be claimed: nobody waits for it. */
  if (locks) buffer_append_c(out, " FOR NO KEY UPDATE OF t SKIP LOCKED");
}

void postgres_range_head_sql(const char *schema, unsigned index, struct buffer *out) {
  unsigned parts = index_infos[postgres_declared_index(index)].prefix_count;
  scan_arm(schema, index, parts, parts, POSTGRES_SCAN_PROVE_EMPTY, NULL, out);
}

void postgres_range_rows_sql(const char *schema, unsigned index, const char *filter,
                             struct buffer *out) {
  unsigned parts = index_infos[index].prefix_count;
  scan_arm(schema, index, parts, parts, POSTGRES_SCAN_MANY, filter, out);
}

/* An array of each part of the prefixes, then one of limits. */
static void scan_many_sql(const char *schema, unsigned index, unsigned bits, struct buffer *out) {
  const struct index_info *info = &index_infos[postgres_declared_index(index)];
  buffer_append_c(out, "SELECT k.ord,r.* FROM unnest(");
  for (unsigned i = 0; i < info->prefix_count; i++)
    buffer_printf(out, "$%u::%s[],", i + 1, postgres_type(info->parts[i].field));
  buffer_printf(out, "$%u::int8[]) WITH ORDINALITY AS k(", info->prefix_count + 1u);
  for (unsigned i = 0; i < info->prefix_count; i++) buffer_printf(out, "p%u,", i + 1);
  buffer_append_c(out, "n,ord) CROSS JOIN LATERAL (");
  scan_arm(schema, index, info->prefix_count, info->prefix_count, bits, NULL, out);
  buffer_append_c(out, ") r ORDER BY k.ord");
  if (bits == POSTGRES_SCAN_MANY_LOCKED) return; /* the nested loop keeps each range in order */
  buffer_append_char(out, ',');
  order_by(out, info, 'r', bits == POSTGRES_SCAN_MANY_BACKWARDS);
}

/* Behind a record: the longest run of equal direction at the end of the order first, then the run
 * before it with one part less in common, and so on. */
static void scan_sql(const char *schema, unsigned index, unsigned bits, struct buffer *out) {
  const struct index_info *info = &index_infos[postgres_declared_index(index)];
  if (scans_many(bits)) {
    scan_many_sql(schema, index, bits, out);
    return;
  }
  const char *filter = bits >= POSTGRES_SCAN_FINISHED ? FINISHED_SCAN_POSTGRES : NULL;
  if (filter) {
    unsigned variant = bits - POSTGRES_SCAN_FINISHED;
    bits = (variant & 1 ? POSTGRES_SCAN_AFTER : 0) | (variant & 2 ? POSTGRES_SCAN_BACKWARDS : 0);
  }
  char until[POSTGRES_NAME_MAX + 32];
  if (bits == POSTGRES_SCAN_UNTIL) {
    snprintf(until, sizeof until, "t.\"%s\"<=$%u::int8",
             info->parts[info->prefix_count].field->name, info->part_count + 2u);
    filter = until;
    bits = POSTGRES_SCAN_AFTER;
  } else if (bits == POSTGRES_SCAN_FROM_FLOOR) {
    filter = "t.due_at>=" POSTGRES_SUBMISSION_FLOOR("$2");
    bits = 0;
  }
  if (!(bits & POSTGRES_SCAN_AFTER)) {
    scan_arm(schema, index, info->prefix_count, info->prefix_count, bits, filter, out);
    return;
  }
  unsigned end = info->part_count;
  const char *glue = "SELECT * FROM (";
  while (end > info->prefix_count) {
    unsigned first = end - 1;
    while (first > info->prefix_count &&
           info->parts[first - 1].descending == info->parts[end - 1].descending)
      first--;
    buffer_printf(out, "%sSELECT * FROM (", glue);
    scan_arm(schema, index, first, end, bits, filter, out);
    buffer_append_c(out, ") a");
    glue = " UNION ALL ";
    end = first;
  }
  buffer_printf(out, ") u LIMIT $%u::int8", info->part_count + 1u);
}

/* ---- everything else ---- */

static void trim_sql(const char *schema, struct buffer *out) {
  /* $1 before, $2 keep, $3 limit. The newest `keep` are those behind the last id minus keep at the
   * latest: ids that were never used only keep more. */
  struct buffer all, event, mark, horizon;
  buffer_init(&all);
  buffer_init(&event);
  buffer_init(&mark);
  buffer_init(&horizon);
  postgres_all_events_source(schema, &all);
  postgres_table(&event, schema, "event", "");
  postgres_table(&mark, schema, "event_mark", "");
  postgres_table(&horizon, schema, "event_horizon", "");
  buffer_printf(
      out,
      "WITH bound AS (SELECT event_id FROM %s t ORDER BY event_id DESC OFFSET $2::int8 LIMIT 1),"
      "w AS MATERIALIZED (SELECT event_id,at FROM %s t "
      "WHERE event_id<=(SELECT event_id FROM bound) AND event_id<=(SELECT %s()) "
      "ORDER BY event_id LIMIT $3::int8),"
      "stop AS (SELECT min(event_id) AS id FROM w WHERE at>=$1::int8),"
      "old AS (SELECT max(event_id) AS id,count(*) FROM w,stop "
      "WHERE stop.id IS NULL OR w.event_id<stop.id),"
      "d AS (DELETE FROM %s WHERE event_id<=(SELECT id FROM old) RETURNING 1),"
      "m AS (UPDATE %s SET trimmed=greatest(trimmed,id) FROM old WHERE id IS NOT NULL),",
      all.ptr, all.ptr, horizon.ptr, event.ptr, mark.ptr);
  postgres_pack_trim_sql(schema, "(SELECT id FROM old)", out);
  /* Reading `d` locks the ordinary rows before the packs, as postgres_delete_events does. */
  buffer_append_c(out, "SELECT count,(SELECT count(*) FROM d) FROM old");
  buffer_fini(&all);
  buffer_fini(&event);
  buffer_fini(&mark);
  buffer_fini(&horizon);
}

/* $1 rows, $2 their ids; $1 the id to go on behind. */
static void restore_sql(const char *schema, bool resume, struct buffer *out) {
  if (!resume) {
    buffer_append_c(out, "INSERT INTO ");
    postgres_table(out, schema, "event", "");
    buffer_append_char(out, '(');
    insert_columns(out, RECORD_KIND_event);
    buffer_append_c(out, ",\"event_id\") SELECT * FROM unnest($1::");
    postgres_table(out, schema, "event", "_row");
    buffer_append_c(out, "[],$2::int8[])");
    return;
  }
  buffer_append_c(out, "WITH s AS MATERIALIZED (SELECT setval(");
  postgres_event_sequence(schema, out);
  buffer_append_c(out, ",$1::int8)) UPDATE ");
  postgres_table(out, schema, "event_mark", "");
  buffer_append_c(out, " SET trimmed=greatest(trimmed,coalesce((SELECT event_id-1 FROM ");
  postgres_all_events_source(schema, out);
  buffer_append_c(out, " t ORDER BY event_id LIMIT 1),$1::int8)) FROM s");
}

/* The end lies no higher than the newest event: the sequence may have gone on without one. */
static void horizon_sql(const char *schema, bool end, struct buffer *out) {
  buffer_append_c(out, end ? "SELECT greatest(trimmed,least(" : "SELECT ");
  postgres_table(out, schema, "event_horizon", "");
  buffer_append_c(out, "()");
  if (!end) return;
  buffer_append_c(out, ",coalesce((SELECT event_id FROM ");
  postgres_all_events_source(schema, out);
  buffer_append_c(out, " t ORDER BY event_id DESC LIMIT 1),0))) FROM ");
  postgres_table(out, schema, "event_mark", "");
}

/* Up to $2 events behind $1, and beside each how far the log was trimmed; one row when there are none. */
static void log_sql(const char *schema, struct buffer *out) {
  buffer_append_c(out, "SELECT m.trimmed,t.* FROM ");
  postgres_table(out, schema, "event_mark", "");
  buffer_append_c(out, " AS m LEFT JOIN (SELECT ");
  postgres_columns(out, RECORD_KIND_event, "t");
  buffer_append_c(out, " FROM ");
  postgres_all_events_source(schema, out);
  buffer_append_c(out, " AS t WHERE t.event_id>$1::int8 ORDER BY t.event_id LIMIT $2::int8) t "
                       "ON true ORDER BY t.event_id");
}

/* COMMIT waits for standbys only if the transaction wrote to the WAL, which a row lock does. This lock
 * blocks neither other sessions that take it nor updates of the row. */
static void await_standbys_sql(const char *schema, struct buffer *out) {
  buffer_append_c(out, "SELECT 1 FROM ");
  postgres_table(out, schema, "event_mark", "");
  buffer_append_c(out, " WHERE current_setting('synchronous_standby_names')<>'' AND "
                       "current_setting('synchronous_commit')<>'local' "
                       "FOR KEY SHARE");
}

static void fixed_sql(const char *schema, unsigned which, struct buffer *out) {
  static const char *const texts[POSTGRES_FIXED_STATEMENTS] = {
      [POSTGRES_BEGIN] = "BEGIN ISOLATION LEVEL READ COMMITTED",
      [POSTGRES_BEGIN_READ] = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
      [POSTGRES_COMMIT] = "COMMIT",
      [POSTGRES_ROLLBACK] = "ROLLBACK",
      [POSTGRES_SAVEPOINT] = "SAVEPOINT g",
      [POSTGRES_ROLLBACK_TO] = "ROLLBACK TO SAVEPOINT g",
      [POSTGRES_CLOCK] = "SELECT " POSTGRES_CLOCK_MS,
  };
  if (texts[which]) {
    buffer_append_c(out, texts[which]);
  } else if (which == POSTGRES_LOCK_QUEUES || which == POSTGRES_TRY_QUEUES) {
    buffer_printf(out, "SELECT pg_%sadvisory_xact_lock(%lld)",
                  which == POSTGRES_TRY_QUEUES ? "try_" : "",
                  (long long)postgres_lock_key(schema, "queues"));
  } else if (which == POSTGRES_REPLICATED) {
    await_standbys_sql(schema, out);
  } else if (which == POSTGRES_VALID_UNTIL) {
    buffer_append_c(out, "SELECT ");
    postgres_deadline_sql(schema, 1, out);
  } else if (which == POSTGRES_CLOCK_CHECK) {
    buffer_append_c(out, "SELECT " POSTGRES_CLOCK_MS ",generation," POSTGRES_SCHEMA_IDENTITY
                         ",changes FROM ");
    postgres_table(out, schema, "meta", "");
  } else if (postgres_reads_lines(POSTGRES_ST_FIXED(which))) {
    postgres_lines_sql(schema, which, out);
  } else if (which >= POSTGRES_FIND_WINDOWS && which <= POSTGRES_SCAN_LANE_WINDOWS) {
    postgres_windows_sql(schema, which, out);
  } else if (which == POSTGRES_CHANGED) {
    buffer_append_c(out, "UPDATE ");
    postgres_table(out, schema, "meta", "");
    buffer_append_c(out, " SET changes=changes+1");
  } else if (which >= POSTGRES_SUBTREES && which <= POSTGRES_MERGE) {
    postgres_admission_sql(schema, which, out);
  } else if (which >= POSTGRES_PACK_INSERT && which <= POSTGRES_PACK_DELETE_EMPTY) {
    postgres_pack_sql(schema, which, out);
  } else if (which == POSTGRES_LOG_TAGS) {
    postgres_tag_events_insert(schema, out);
  } else if (which == POSTGRES_LOG_TRIM) {
    trim_sql(schema, out);
  } else if (which == POSTGRES_LOG_DELETE) {
    buffer_append_c(out, "DELETE FROM ");
    postgres_table(out, schema, "event", "");
    buffer_append_c(out, " WHERE event_id=ANY($1::int8[])");
  } else if (which == POSTGRES_LOG_RESTORE || which == POSTGRES_LOG_RESUME) {
    restore_sql(schema, which == POSTGRES_LOG_RESUME, out);
  } else if (which == POSTGRES_LOG_READ) {
    log_sql(schema, out);
  } else {
    horizon_sql(schema, which == POSTGRES_LOG_END, out);
  }
}

void postgres_sql(const char *schema, unsigned statement, struct buffer *out) {
  if (statement >= POSTGRES_ST_FIXED0) {
    fixed_sql(schema, statement - POSTGRES_ST_FIXED0, out);
    return;
  }
  if (statement >= POSTGRES_ST_SCANS) {
    unsigned scan = statement - POSTGRES_ST_SCANS;
    scan_sql(schema, scan / POSTGRES_SCAN_STATEMENTS, scan % POSTGRES_SCAN_STATEMENTS, out);
    return;
  }
  enum record_kind kind = (enum record_kind)(statement / POSTGRES_KIND_STATEMENTS);
  switch (statement % POSTGRES_KIND_STATEMENTS) {
    case POSTGRES_GET: get_sql(schema, kind, "", out); return;
    case POSTGRES_GET_LOCK: get_sql(schema, kind, " FOR NO KEY UPDATE OF t", out); return;
    case POSTGRES_GET_FREE:
      get_sql(schema, kind, " FOR NO KEY UPDATE OF t SKIP LOCKED", out);
      return;
    case POSTGRES_COUNT: count_sql(schema, kind, out); return;
    case POSTGRES_DELETE: delete_sql(schema, kind, out); return;
    case POSTGRES_PROVE: prove_sql(schema, kind, false, out); return;
    case POSTGRES_PROVE_FREE: prove_sql(schema, kind, true, out); return;
    default: break;
  }
  enum postgres_shape_id shape = statement % POSTGRES_KIND_STATEMENTS - POSTGRES_WRITE;
  if (postgres_shape_changes(shape)) update_sql(schema, kind, out);
  else insert_sql(schema, kind, out);
}
