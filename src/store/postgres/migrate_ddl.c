/*
 * Generates the DDL of the schema from the record tables: see migrate_ddl.h.
 */
#include "store/postgres/migrate_ddl.h"

#include "store/postgres/event_pack.h"
#include "store/postgres/migrate_indexes.h"

/* Rows come and go: dead ones are cleared away early, or the heads of the indexes fill with them. */
#define AUTOVACUUM                                                        \
  "autovacuum_vacuum_scale_factor=0.02,autovacuum_vacuum_threshold=2000," \
  "autovacuum_vacuum_insert_scale_factor=0.2,autovacuum_analyze_scale_factor=0.1"
#define STORAGE " WITH (" AUTOVACUUM ")"
/* A run is updated several times. An update that fits in the same page logs less, and a step's writes no index. */
#define RUN_STORAGE " WITH (fillfactor=83," AUTOVACUUM ")"

/* Is it among what stored_things() has found? */
static bool is_there(const PGresult *things, char what, const char *name) {
  for (int i = 0; i < PQntuples(things); i++)
    if (PQgetvalue(things, i, 0)[0] == what && strcmp(PQgetvalue(things, i, 1), name) == 0)
      return true;
  return false;
}

static void append_column(const struct field *f, bool in_type, struct buffer *out) {
  buffer_printf(out, "\"%s\" %s", f->name, postgres_type(f));
  if (f->type == FIELD_TEXT) buffer_append_c(out, " COLLATE \"C\"");
  if (in_type || (f->flags & FIELD_OPT)) return;
  /* A default is what a row reads as when the column was added after it was written. */
  if (f->flags & FIELD_KEY) buffer_append_c(out, " NOT NULL");
  else if (!postgres_default_is_null(f))
    buffer_append_c(out, " NOT NULL DEFAULT "), postgres_default(out, f);
}

static bool is_indexed(const struct field *f) {
  for (unsigned index = 0; index < INDEX_COUNT; index++) {
    const struct index_info *info = &index_infos[index];
    if (info->when_field == f) return true;
    for (unsigned i = 0; i < info->part_count; i++)
      if (info->parts[i].field == f) return true;
  }
  return false;
}

static const struct field earlier_tags = {
    .name = POSTGRES_EARLIER_TAGS, .type = FIELD_U8, .flags = FIELD_OPT};

/* The order of the columns in a new table.
 *
 * An update reads every indexed column of the old and the new row. That is fastest before the first column that can be
 * NULL or has no fixed width. An update within a page logs only the bytes from its first change to its last, so the
 * columns that a step changes are together. Those that neither a step nor a finish changes come after them. */
enum column_group {
  COLUMNS_KEY,
  COLUMNS_FIXED_WIDTH,
  COLUMNS_INDEXED,
  COLUMNS_OTHER, /* `cold` follows */
  COLUMNS_OF_STEP,
  COLUMNS_STABLE,
  COLUMN_GROUPS
};

static enum column_group group_of_unindexed_run_field(const struct field *f) {
  switch (f->offset) {
    case offsetof(struct execution, last_mutation_at):
    case offsetof(struct execution, packed_steps): return COLUMNS_OF_STEP;
    case offsetof(struct execution, current_lease_epoch):
    case offsetof(struct execution, total_attempt_count):
    case offsetof(struct execution, attempt_index):
    case offsetof(struct execution, attempt_id):
    case offsetof(struct execution, attempt_started_at):
    case offsetof(struct execution, started_at):
    case offsetof(struct execution, lease_id):
    case offsetof(struct execution, worker_id):
    case offsetof(struct execution, worker_instance_id): return COLUMNS_STABLE;
    default: return f->flags & FIELD_FIXED ? COLUMNS_STABLE : COLUMNS_OTHER;
  }
}

static enum column_group column_group(enum record_kind kind, const struct field *f) {
  if (kind == RECORD_KIND_execution && !is_indexed(f)) return group_of_unindexed_run_field(f);
  if (f->flags & FIELD_KEY) return COLUMNS_KEY;
  if (!postgres_default_is_null(f)) return COLUMNS_FIXED_WIDTH;
  return is_indexed(f) ? COLUMNS_INDEXED : COLUMNS_OTHER;
}

/* The types are in the order of their alignment, which avoids padding. */
static void append_column_group(enum record_kind kind, enum column_group group,
                                struct buffer *out) {
  static const char *const types[] = {"int8", "uuid", "int4", "int2", "text", "bytea"};
  const struct postgres_layout *l = postgres_layout(kind);
  for (size_t type = 0; type < ARRAY_LEN(types); type++) {
    for (unsigned i = 0; i < l->hot_count; i++) {
      const struct field *f = l->hot[i];
      if (strcmp(postgres_type(f), types[type]) != 0 || column_group(kind, f) != group) continue;
      buffer_append_c(out, ",\n  ");
      append_column(f, false, out);
    }
  }
}

static void table_ddl(const char *schema, enum record_kind kind, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  const struct postgres_layout *l = postgres_layout(kind);
  unsigned versioned = kind == RECORD_KIND_execution ? COLUMNS_OF_STEP : COLUMNS_FIXED_WIDTH;
  buffer_append_c(out, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(out, schema, info->name, "");
  for (unsigned i = 0; i < info->key_count; i++) {
    buffer_append_c(out, i ? ",\n  " : "(");
    append_column(&info->fields[i], false, out);
  }
  for (unsigned group = COLUMNS_KEY + 1; group < COLUMN_GROUPS; group++) {
    if (group == versioned && !l->log) buffer_append_c(out, ",\n  \"version\" int8 NOT NULL");
    if (group == COLUMNS_FIXED_WIDTH && kind == RECORD_KIND_execution)
      buffer_append_c(out, ",\n  " POSTGRES_STAMP_COLUMN);
    append_column_group(kind, group, out);
    if (group == COLUMNS_OTHER && info->has_cold) buffer_append_c(out, ",\n  \"cold\" text");
  }
  if (l->log) {
    buffer_append_c(out, ",\n  ");
    append_column(&earlier_tags, false, out);
  }
  buffer_printf(out, ",\n  CONSTRAINT \"%s_key\" PRIMARY KEY (", info->name);
  for (unsigned i = 0; i < info->key_count; i++)
    buffer_printf(out, "%s\"%s\"", i ? "," : "", info->fields[i].name);
  buffer_printf(out, ")" INDEX_STORAGE ")%s;\n",
                kind == RECORD_KIND_execution ? RUN_STORAGE : STORAGE);
  if (!l->log) return;
  buffer_append_c(out, "CREATE SEQUENCE IF NOT EXISTS ");
  postgres_table(out, schema, info->name, "_id");
  buffer_append_c(out, ";\n");
}

static void aside_ddl(const char *schema, struct buffer *out) {
  const struct record_info *info = &record_infos[POSTGRES_ASIDE_KIND];
  const char *glue = "(";
  buffer_append_c(out, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(out, schema, info->name, "_fixed");
  for (unsigned i = 0; i < info->field_count; i++) {
    if (!postgres_field_is_aside(&info->fields[i])) continue;
    buffer_append_c(out, glue);
    append_column(&info->fields[i], false, out);
    glue = ",";
  }
  buffer_append_c(out, ")" STORAGE ";\n");
}

/* The composite types that rows travel in, but for those that are there (NULL: none). */
void postgres_type_ddl(const char *schema, enum record_kind kind, const PGresult *there,
                       struct buffer *out) {
  const struct postgres_layout *l = postgres_layout(kind);
  for (unsigned shape = 0; shape < POSTGRES_TYPES; shape++) {
    const struct postgres_shape *s = &l->shapes[shape];
    char name[POSTGRES_NAME_MAX + 1];
    postgres_type_name(kind, shape, name);
    if (!s->count || (there && is_there(there, 'c', name))) continue;
    buffer_append_c(out, "CREATE TYPE ");
    postgres_table(out, schema, name, "");
    buffer_append_c(out, " AS (");
    for (unsigned i = 0; i < s->count; i++) {
      if (i) buffer_append_char(out, ',');
      append_column(s->fields[i], true, out);
    }
    if (!l->log) buffer_append_c(out, ",\"version\" int8");
    if (s->cold) buffer_append_c(out, ",\"cold\" text");
    if (postgres_shape_changes(shape)) buffer_append_c(out, ",\"base_version\" int8");
    buffer_append_c(out, ");\n");
  }
}

/* Everything a new schema gets: what stays, then what is derived. there: of one beside whose programs this one works,
 * whose existing tables get their indexes later (migrate_indexes.h). */
void postgres_schema_ddl(const char *schema, const PGresult *there, struct buffer *tables,
                         struct buffer *derived) {
  buffer_append_c(tables, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(tables, schema, "meta", "");
  buffer_append_c(tables, "(generation int8 NOT NULL,fingerprint int8 NOT NULL);\n");
  if (!there) {
    buffer_append_c(tables, "ALTER TABLE ");
    postgres_table(tables, schema, "meta", "");
    buffer_append_c(tables,
                    " ADD COLUMN IF NOT EXISTS changes int8 NOT NULL DEFAULT 0,"
                    "ADD COLUMN IF NOT EXISTS oldest int8;\n");
  }
  buffer_append_c(tables, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(tables, schema, "event_mark", "");
  buffer_append_c(tables, "(trimmed int8 NOT NULL);\n");
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    table_ddl(schema, (enum record_kind)kind, tables);
    postgres_type_ddl(schema, (enum record_kind)kind, there, derived);
    postgres_view_ddl(schema, (enum record_kind)kind, derived);
  }
  aside_ddl(schema, tables);
  postgres_stripes_ddl(schema, tables);
  if (!there || !is_there(there, 'r', EVENT_PACK_TABLE)) postgres_pack_ddl(schema, tables);
  for (unsigned index = 0; index < POSTGRES_INDEXES; index++)
    if (!there || !is_there(there, 'r', record_infos[postgres_index_kind(index)].name))
      postgres_index_ddl(schema, index, false, derived);
  if (!there) postgres_fill_aside(schema, derived);
  postgres_horizon_ddl(schema, derived);
  postgres_conflict_ddl(schema, derived);
  postgres_admission_ddl(schema, derived);
  postgres_lines_ddl(schema, derived);
}

uint64_t postgres_schema_fingerprint(const char *schema) {
  struct buffer tables, derived;
  buffer_init(&tables);
  buffer_init(&derived);
  postgres_schema_ddl(schema, NULL, &tables, &derived);
  uint64_t hash = hash_fnv1a64(tables.ptr, tables.len);
  hash = hash_mix64(hash ^ hash_fnv1a64(derived.ptr, derived.len));
  buffer_fini(&tables);
  buffer_fini(&derived);
  return hash;
}

/* ---- missing columns ---- */

static bool has_column(const PGresult *r, const char *table, const char *column) {
  for (int i = 0; i < PQntuples(r); i++)
    if (strcmp(PQgetvalue(r, i, 0), table) == 0 && strcmp(PQgetvalue(r, i, 1), column) == 0)
      return true;
  return false;
}

static void add_column(const char *schema, const char *table, const struct field *f,
                       struct buffer *sql) {
  buffer_append_c(sql, "ALTER TABLE ");
  postgres_table(sql, schema, table, "");
  buffer_append_c(sql, " ADD COLUMN ");
  append_column(f, false, sql);
  buffer_append_c(sql, ";\n");
}

static void add_declared_column(const char *schema, const char *table, const char *declaration,
                                struct buffer *sql) {
  buffer_append_c(sql, "ALTER TABLE ");
  postgres_table(sql, schema, table, "");
  buffer_printf(sql, " ADD COLUMN %s;\n", declaration);
}

/* Those of the table aside. */
static void aside_columns_sql(const char *schema, const PGresult *there, struct buffer *sql) {
  const struct record_info *info = &record_infos[POSTGRES_ASIDE_KIND];
  char table[POSTGRES_NAME_MAX + 1];
  snprintf(table, sizeof table, "%s_fixed", info->name);
  for (unsigned i = 0; i < info->field_count; i++)
    if (postgres_field_is_aside(&info->fields[i]) &&
        !has_column(there, table, info->fields[i].name))
      add_column(schema, table, &info->fields[i], sql);
}

/* Columns that the existing tables lack. With `only`, it stops after one table and returns that table's name. */
enum ff_rc postgres_missing_columns_ddl(struct postgres_store *s, PGconn *conn, const char **only,
                                        struct buffer *sql, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc =
      postgres_schema_query(s, conn,
                            "SELECT c.relname,a.attname FROM pg_attribute a JOIN pg_class c ON "
                            "c.oid=a.attrelid JOIN pg_namespace n ON n.oid=c.relnamespace WHERE "
                            "n.nspname=$1 AND c.relkind='r' AND a.attnum>0 AND NOT a.attisdropped",
                            s->target.schema, &r, e);
  if (rc) return rc;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT && !(only && sql->len); kind++) {
    const struct postgres_layout *l = postgres_layout((enum record_kind)kind);
    const char *table = record_infos[kind].name;
    if (!has_column(r, table, record_infos[kind].fields[0].name)) continue;
    if (only) *only = table;
    for (unsigned i = 0; i < l->hot_count; i++) {
      if (!has_column(r, table, l->hot[i]->name))
        add_column(s->target.schema, table, l->hot[i], sql);
    }
    if (l->log && !has_column(r, table, earlier_tags.name))
      add_column(s->target.schema, table, &earlier_tags, sql);
    if (kind == RECORD_KIND_execution && !has_column(r, table, POSTGRES_STAMP))
      add_declared_column(s->target.schema, table, POSTGRES_STAMP_COLUMN, sql);
    if (record_infos[kind].has_cold && !has_column(r, table, "cold"))
      add_declared_column(s->target.schema, table, "\"cold\" text", sql);
  }
  if (!only) aside_columns_sql(s->target.schema, r, sql);
  PQclear(r);
  return rc;
}
