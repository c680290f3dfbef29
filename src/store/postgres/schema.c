/*
 * The schema: DDL from the record tables, its format and fingerprint, and bringing an older one up to date.
 *
 * One program at a time migrates, under an advisory lock, and store_fit says whether it may. Older engines keep working
 * during an additive change, so nothing that they use is removed. Rows travel in types, and a kind with new columns
 * gets types with a new name. Every transaction reads the format and the fingerprint to notice a change.
 *
 * Engines lock tables in any order, so a migration that locked several would deadlock with them. An additive change
 * therefore alters one table in each transaction, and its last transaction locks no table against engines.
 */
#include "store/own_objects.h"
#include "store/postgres/completeness.h"
#include "store/postgres/event_pack.h"
#include "store/postgres/index_build.h"
#include "store/postgres/preserve.h"

#include <stdlib.h>

/* Rows come and go: dead ones are cleared away early, or the heads of the indexes fill with them. */
#define AUTOVACUUM                                                        \
  "autovacuum_vacuum_scale_factor=0.02,autovacuum_vacuum_threshold=2000," \
  "autovacuum_vacuum_insert_scale_factor=0.2,autovacuum_analyze_scale_factor=0.1"
#define STORAGE " WITH (" AUTOVACUUM ")"
/* A run is updated several times. An update that fits in the same page logs less, and a step's writes no index. */
#define RUN_STORAGE " WITH (fillfactor=83," AUTOVACUUM ")"

/* Engines queue behind a migration that waits for a table, so it waits briefly and then lets them catch up. */
#define BRIEF_LOCK_WAIT "SET LOCAL lock_timeout=250;"
#define PAUSE_AFTER_LOCK_WAIT "SELECT pg_sleep(0.75)"

/* ---- declarations ---- */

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
static void type_ddl(const char *schema, enum record_kind kind, const PGresult *there,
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
 * whose existing tables get their indexes later (index_build.h). */
static void schema_ddl(const char *schema, const PGresult *there, struct buffer *tables,
                       struct buffer *derived) {
  buffer_append_c(tables, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(tables, schema, "meta", "");
  buffer_append_c(tables, "(generation int8 NOT NULL,fingerprint int8 NOT NULL);\n");
  if (!there) {
    buffer_append_c(tables, "ALTER TABLE ");
    postgres_table(tables, schema, "meta", "");
    buffer_append_c(tables, " ADD COLUMN IF NOT EXISTS changes int8 NOT NULL DEFAULT 0,"
                            "ADD COLUMN IF NOT EXISTS oldest int8;\n");
  }
  buffer_append_c(tables, "CREATE TABLE IF NOT EXISTS ");
  postgres_table(tables, schema, "event_mark", "");
  buffer_append_c(tables, "(trimmed int8 NOT NULL);\n");
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    table_ddl(schema, (enum record_kind)kind, tables);
    type_ddl(schema, (enum record_kind)kind, there, derived);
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
  schema_ddl(schema, NULL, &tables, &derived);
  uint64_t hash = hash_fnv1a64(tables.ptr, tables.len);
  hash = hash_mix64(hash ^ hash_fnv1a64(derived.ptr, derived.len));
  buffer_fini(&tables);
  buffer_fini(&derived);
  return hash;
}

/* ---- what is stored ---- */

static enum ff_rc query(struct postgres_store *s, PGconn *conn, const char *sql, const char *param,
                        PGresult **out, struct ff_error *e) {
  return postgres_query(s, conn, sql, (const char *[]){param, NULL}, "read the schema", out, e);
}

struct stored {
  struct store_format format; /* 0 when there is no schema of ours */
  uint64_t fingerprint;
  int64_t meta_oid;
};

/* Outside a restore, a missing index only makes the store slower, and `ff doctor` reports it. */
static enum ff_rc check_complete(struct postgres_store *s, PGconn *conn,
                                 const struct stored *stored, struct ff_error *e) {
  const char *index;
  if (stored->meta_oid && stored->meta_oid == atomic_load(&s->meta_oid)) return FF_OK;
  TRY(postgres_check_restored_keys(s, conn, e));
  TRY(postgres_find_missing_index(s, conn, stored->format.oldest, &index, e));
  return index || !stored->format.format ? postgres_check_no_restore(s, conn, e) : FF_OK;
}

static enum ff_rc schema_read(struct postgres_store *s, PGconn *conn, struct stored *out,
                              struct ff_error *e) {
  PGresult *r;
  *out = (struct stored){{0, 0}, 0, 0};
  enum ff_rc rc = query(s, conn,
                        "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace "
                        "JOIN pg_attribute a ON a.attrelid=c.oid WHERE n.nspname=$1 AND "
                        "c.relname='meta' AND a.attname IN ('fingerprint','oldest')",
                        s->target.schema, &r, e);
  if (rc) return rc;
  int columns = PQntuples(r); /* of a schema before format 4 one */
  PQclear(r);
  if (!columns) return postgres_check_no_restore(s, conn, e);
  struct buffer sql;
  buffer_init(&sql);
  buffer_printf(&sql, "SELECT generation,%s,fingerprint,tableoid FROM ",
                columns == 2 ? "oldest" : "generation");
  postgres_table(&sql, s->target.schema, "meta", "");
  rc = postgres_query(s, conn, sql.ptr, NULL, "read the schema", &r, e);
  buffer_fini(&sql);
  if (rc) return rc;
  int64_t print = 0;
  if (PQntuples(r) != 1 || !parse_i64(ff_text(PQgetvalue(r, 0, 0)), &out->format.format) ||
      !parse_i64(ff_text(PQgetvalue(r, 0, 1)), &out->format.oldest) ||
      !parse_i64(ff_text(PQgetvalue(r, 0, 2)), &print) ||
      !parse_i64(ff_text(PQgetvalue(r, 0, 3)), &out->meta_oid))
    rc = error_set(e, FF_CODE_corruption,
                   "%s: the store is corrupt, because the table meta in schema %s does not have "
                   "exactly one valid row; restore it from a backup", s->target.shown,
                   s->target.schema);
  out->fingerprint = (uint64_t)print;
  PQclear(r);
  TRY(check_complete(s, conn, out, e)); /* an unfinished restore also explains an empty table */
  return rc;
}

static const struct store_format own = {RECORD_FORMAT, RECORD_OLDEST};

/* Transactions compare the fingerprint but don't read `oldest`, so raising the format must change the fingerprint. */
static uint64_t fingerprint_at(const struct postgres_store *s, struct store_format format) {
  return s->fingerprint ^ (uint64_t)(format.format - format.oldest);
}

static enum store_fit fit_of(const struct postgres_store *s, const struct stored *stored) {
  return store_fit(own, stored->format, stored->fingerprint == fingerprint_at(s, stored->format));
}

static enum ff_rc unfit(const struct postgres_store *s, enum store_fit fit,
                        const struct stored *stored, struct ff_error *e) {
  char shown[sizeof s->target.shown + POSTGRES_NAME_MAX + 16];
  snprintf(shown, sizeof shown, "%s, schema %s", s->target.shown, s->target.schema);
  return store_fit_error(fit, shown, own, stored->format, e);
}

/* This program works on a schema of these numbers. */
static void accept(struct postgres_store *s, PGconn *conn, const struct stored *stored) {
  int64_t previous_oid = atomic_load(&s->meta_oid);
  /* After a restore, the sessions' type OIDs and cached rows are out of date. */
  if (previous_oid && previous_oid != stored->meta_oid) {
    atomic_fetch_add(&s->history, 1);
    postgres_retire_connections(s, conn);
  }
  atomic_store(&s->meta_oid, stored->meta_oid);
  s->base.traits.raised_format = (int)stored->format.oldest;
  atomic_store(&s->accepted_format, stored->format.format);
  atomic_store(&s->accepted_fingerprint, stored->fingerprint ^ (uint64_t)stored->meta_oid);
  s->base.traits.schema_generation = (int)stored->format.format;
}

enum ff_rc postgres_schema_check(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct stored stored;
  TRY(schema_read(s, conn, &stored, e));
  enum store_fit fit = fit_of(s, &stored);
  /* Who only reads finds all its columns where the formats are the same. */
  if (fit != STORE_FITS && stored.format.format != own.format) return unfit(s, fit, &stored, e);
  accept(s, conn, &stored);
  return FF_OK;
}

enum ff_rc postgres_schema_compare(struct postgres_store *s, PGconn *conn, int64_t format,
                                   uint64_t fingerprint, struct ff_error *e) {
  if (format == atomic_load(&s->accepted_format) &&
      fingerprint == atomic_load(&s->accepted_fingerprint))
    return FF_OK;
  return postgres_schema_check(s, conn, e);
}

/* Which rows travel in that type: false when it is none of ours. */
static bool type_is(const char *name, unsigned *kind, unsigned *shape) {
  for (*kind = 0; *kind < RECORD_KIND_COUNT; ++*kind) {
    size_t n = strlen(record_infos[*kind].name);
    if (strncmp(name, record_infos[*kind].name, n) != 0) continue;
    for (*shape = 0; *shape < POSTGRES_TYPES; ++*shape) {
      char own_name[POSTGRES_NAME_MAX + 1];
      postgres_type_name((enum record_kind)*kind, *shape, own_name);
      if (strcmp(name, own_name) == 0) return true;
    }
  }
  return false;
}

enum ff_rc postgres_types_load(struct postgres_session *c, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc = query(c->store, c->conn,
                        "SELECT t.typname,t.oid FROM pg_type t JOIN pg_namespace n ON "
                        "n.oid=t.typnamespace WHERE n.nspname=$1 AND t.typtype='c'",
                        c->store->target.schema, &r, e);
  if (rc) return rc;
  memset(c->types, 0, sizeof c->types);
  for (int i = 0; i < PQntuples(r); i++) {
    unsigned kind, shape;
    if (type_is(PQgetvalue(r, i, 0), &kind, &shape))
      c->types[kind][shape] = (Oid)strtoul(PQgetvalue(r, i, 1), NULL, 10);
  }
  PQclear(r);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT && !rc; kind++)
    if (!c->types[kind][POSTGRES_ROW])
      rc = error_set(e, FF_CODE_corruption,
                     "%s: the store is corrupt, because schema %s lacks the type %s_row; restore "
                     "it from a backup", c->store->target.shown, c->store->target.schema,
                     record_infos[kind].name);
  return rc;
}

/* ---- migrating; inside its transaction ---- */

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
static enum ff_rc columns_sql(struct postgres_store *s, PGconn *conn, const char **only,
                              struct buffer *sql, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc = query(s, conn,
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

static bool is_table(const char *name) {
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (strcmp(name, record_infos[kind].name) == 0) return true;
  return false;
}

/* Is a view (v), a type (c) or an index on a table (i) one that this program makes? */
static bool is_derived(char what, const char *name, const char *table) {
  unsigned kind, shape;
  if (what == 'v') return store_is_own_view(name);
  if (what == 'c') return type_is(name, &kind, &shape);
  if (what != 'i' || !store_is_own_index(name)) return false;
  size_t n = strlen(record_infos[POSTGRES_ASIDE_KIND].name);
  return is_table(table) || (strncmp(table, record_infos[POSTGRES_ASIDE_KIND].name, n) == 0 &&
                             strcmp(table + n, "_fixed") == 0);
}

/* Tables, views, types and indexes that are no keys, each with its table. */
static enum ff_rc stored_things(struct postgres_store *s, PGconn *conn, PGresult **out,
                                struct ff_error *e) {
  return query(
      s, conn,
      "SELECT c.relkind,c.relname,coalesce(t.relname,'') FROM pg_class c JOIN pg_namespace n ON "
      "n.oid=c.relnamespace LEFT JOIN pg_index x ON x.indexrelid=c.oid LEFT JOIN pg_class t ON "
      "t.oid=x.indrelid WHERE n.nspname=$1 AND c.relkind IN ('r','v','c','i') AND NOT EXISTS "
      "(SELECT 1 FROM pg_constraint k WHERE k.conindid=c.oid)",
      s->target.schema, out, e);
}

/* Drops what is made anew: all that is derived where older programs have to stop, but views are only set
 * aside (preserve.h). The schema may be one that others keep their things in: those stay. */
static void drop_sql(const struct postgres_store *s, const PGresult *things, bool all,
                     struct buffer *sql) {
  for (int i = 0; i < PQntuples(things); i++) {
    char what = PQgetvalue(things, i, 0)[0];
    const char *name = PQgetvalue(things, i, 1);
    if ((what != 'v' && !all) || !is_derived(what, name, PQgetvalue(things, i, 2))) continue;
    if (what == 'v') buffer_append_c(sql, "ALTER VIEW ");
    else buffer_printf(sql, "DROP %s ", what == 'c' ? "TYPE" : "INDEX");
    postgres_table(sql, s->target.schema, name, "");
    if (what == 'v') buffer_printf(sql, " RENAME TO \"" POSTGRES_OLD_VIEW "%s\"", name);
    buffer_append_c(sql, ";\n");
  }
}

/* The row of meta is updated in place, because engines may be updating it too. The hint makes engines read it at once,
 * which those of format 7 need before a write without reads can succeed. */
static void rows_sql(struct postgres_store *s, struct store_format format, struct buffer *sql) {
  const char *schema = s->target.schema;
  char channel[32];
  hints_channel(schema, channel);
  buffer_printf(sql, "SELECT pg_notify('%s','0 " HINTS_SUBMITTED "');INSERT INTO ", channel);
  postgres_table(sql, schema, "meta", "");
  buffer_append_c(sql, "(generation,fingerprint) SELECT 0,0 WHERE NOT EXISTS (SELECT 1 FROM ");
  postgres_table(sql, schema, "meta", "");
  buffer_append_c(sql, ");UPDATE ");
  postgres_table(sql, schema, "meta", "");
  buffer_printf(sql, " SET generation=%d,oldest=%d,fingerprint=%lld,changes=changes+1;INSERT INTO ",
                (int)format.format, (int)format.oldest, (long long)fingerprint_at(s, format));
  postgres_table(sql, schema, "event_mark", "");
  buffer_append_c(sql, " SELECT 0 WHERE NOT EXISTS (SELECT 1 FROM ");
  postgres_table(sql, schema, "event_mark", "");
  buffer_append_c(sql, ")");
}

/* In Prisma's URLs, `schema` names the application's schema. The SDKs recognize this warning by its first words. */
static void warn_about_prisma(const struct postgres_store *s) {
  char text[400];
  snprintf(text, sizeof text,
           "creating the store in schema %s, next to _prisma_migrations; Prisma Migrate will "
           "report its tables as drift and offer to drop them, so remove the schema parameter "
           "from FlowFabric's URL",
           s->target.schema);
  if (s->warn) s->warn(s->warn_user, text);
}

/* A schema without ours may be one of another program: its tables are not made into ours. */
static enum ff_rc refuse_strangers(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc = query(s, conn,
                        "SELECT c.relname FROM pg_class c JOIN pg_namespace n ON "
                        "n.oid=c.relnamespace WHERE n.nspname=$1",
                        s->target.schema, &r, e);
  if (rc) return rc;
  for (int i = 0; i < PQntuples(r) && !rc; i++)
    if (is_table(PQgetvalue(r, i, 0)) || strcmp(PQgetvalue(r, i, 0), "meta") == 0)
      rc = error_field(e, FF_CODE_config, "url",
                       "%s: schema %s already has a table %s that belongs to another application; "
                       "choose another schema with schema=NAME in the URL",
                       s->target.shown, s->target.schema, PQgetvalue(r, i, 0));
  for (int i = 0; i < PQntuples(r) && !rc; i++)
    if (strcmp(PQgetvalue(r, i, 0), "_prisma_migrations") == 0) warn_about_prisma(s);
  PQclear(r);
  return rc;
}

static enum ff_rc create_schema(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc = query(s, conn, "SELECT 1 FROM pg_namespace WHERE nspname=$1", s->target.schema,
                        &r, e);
  if (rc) return rc;
  bool exists = PQntuples(r) == 1;
  PQclear(r);
  if (exists) return refuse_strangers(s, conn, e);
  struct buffer sql;
  buffer_init(&sql);
  buffer_append_c(&sql, "CREATE SCHEMA ");
  postgres_name(&sql, s->target.schema);
  rc = postgres_run(s, conn, sql.ptr, "create the schema", NULL, e);
  buffer_fini(&sql);
  return rc;
}

/* The lock on meta waits for every transaction that has read it: all writers. The function `submit` reads
 * setting first, so with that lock no caller holds another table, and none is aborted by a deadlock. */
static enum ff_rc lock_writers(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  buffer_append_c(&sql, "LOCK TABLE ");
  postgres_table(&sql, s->target.schema, "meta", "");
  buffer_append_char(&sql, ',');
  postgres_table(&sql, s->target.schema, "setting", "");
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "upgrade the schema", NULL, e);
  buffer_fini(&sql);
  return rc;
}

static enum ff_rc change(struct postgres_store *s, PGconn *conn, const struct stored *stored,
                         struct ff_error *e) {
  struct buffer tables, derived, steps;
  PGresult *things = NULL;
  int64_t format = stored->format.format;
  bool anew = format < RECORD_OLDEST;
  if (!format) TRY(create_schema(s, conn, e));
  else if (anew) TRY(lock_writers(s, conn, e));
  else TRY(postgres_run(s, conn, BRIEF_LOCK_WAIT, "upgrade the schema", NULL, e));
  TRY(query(s, conn, postgres_preserve_begin_sql, s->target.schema, &things, e));
  PQclear(things);
  TRY(stored_things(s, conn, &things, e));
  buffer_init(&tables);
  buffer_init(&derived);
  buffer_init(&steps);
  schema_ddl(s->target.schema, anew ? NULL : things, &tables, &derived);
  enum ff_rc rc = postgres_run(s, conn, tables.ptr, "create the tables", NULL, e);
  if (!rc && anew) rc = columns_sql(s, conn, NULL, &steps, e);
  if (!rc) {
    drop_sql(s, things, anew, &steps);
    buffer_append_text(&steps, buffer_text(&derived));
    postgres_submit_ddl(s->target.schema, &steps);
    if (format) postgres_preserve_finish_sql(&steps);
    rows_sql(s, store_format_after(own, stored->format), &steps);
    rc = postgres_run(s, conn, steps.ptr, "upgrade the schema", NULL, e);
  }
  PQclear(things);
  buffer_fini(&tables);
  buffer_fini(&derived);
  buffer_fini(&steps);
  return rc;
}

/* A newer program that made the schema did not make the types of this one. */
static enum ff_rc add_types(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  PGresult *things;
  TRY(stored_things(s, conn, &things, e));
  buffer_init(&sql);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    type_ddl(s->target.schema, (enum record_kind)kind, things, &sql);
  enum ff_rc rc = sql.len ? postgres_run(s, conn, sql.ptr, "create types", NULL, e) : FF_OK;
  PQclear(things);
  buffer_fini(&sql);
  return rc;
}

/* Adds the missing columns of one table. The weaker lock blocks no engine, so it can wait long enough for a VACUUM to
 * finish, or for PostgreSQL to cancel an autovacuum. */
static enum ff_rc widen_one_table(struct postgres_store *s, PGconn *conn, bool *widened,
                                  struct ff_error *e) {
  struct buffer columns, sql;
  const char *table = NULL;
  buffer_init(&columns);
  buffer_init(&sql);
  enum ff_rc rc = columns_sql(s, conn, &table, &columns, e);
  *widened = !rc && columns.len;
  if (*widened) {
    buffer_append_c(&sql, "SAVEPOINT narrow;LOCK TABLE ");
    postgres_table(&sql, s->target.schema, table, "");
    buffer_printf(&sql, " IN SHARE UPDATE EXCLUSIVE MODE;" BRIEF_LOCK_WAIT "%s", columns.ptr);
    rc = postgres_run(s, conn, sql.ptr, "upgrade the schema", NULL, e);
    /* The pause holds the advisory lock, so engines that start together don't take turns at blocking the table. */
    if (rc && e->code == FF_CODE_store_busy)
      PQclear(PQexec(conn, "ROLLBACK TO narrow;" PAUSE_AFTER_LOCK_WAIT));
  }
  buffer_fini(&columns);
  buffer_fini(&sql);
  return rc;
}

static enum ff_rc raise_format(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  rows_sql(s, (struct store_format){own.format, own.format}, &sql);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "raise the format", NULL, e);
  buffer_fini(&sql);
  return rc;
}

static bool failed_with(const struct ff_error *e, const char *sqlstate) {
  const char *state = ff_error_context_get(e, "sqlstate");
  return state && strcmp(state, sqlstate) == 0;
}

static enum ff_rc add_missing(struct postgres_store *s, PGconn *conn, const struct stored *stored,
                              struct ff_error *e) {
  bool widened;
  enum ff_rc rc = widen_one_table(s, conn, &widened, e);
  if (!rc && !widened) rc = change(s, conn, stored, e);
  if (!rc || s->upgrades || !failed_with(e, "42501")) return rc;
  rc = error_set(e, FF_CODE_unavailable,
                 "%s: this role lacks the privileges for the schema upgrade to format %d; run `ff "
                 "schema` as the owner of the tables",
                 s->target.shown, RECORD_FORMAT);
  error_context(e, "waits_for", "schema");
  return rc;
}

/* Makes the next change. *done: none was left, and this program can work on the schema. */
static enum ff_rc bring_up(struct postgres_store *s, PGconn *conn, bool raise, bool *done,
                           struct ff_error *e) {
  struct stored stored;
  TRY(schema_read(s, conn, &stored, e));
  enum store_fit fit = fit_of(s, &stored);
  int64_t format = stored.format.format;
  bool upgrades = s->upgrades && format < own.format;
  if (fit == STORE_WAITS && !upgrades && !s->visitor)
    upgrades = store_can_upgrade_unasked(&s->base, own, stored.format);
  if (fit == STORE_BEYOND || (fit == STORE_WAITS && !upgrades)) return unfit(s, fit, &stored, e);
  if (fit == STORE_ADDS && format) return add_missing(s, conn, &stored, e);
  if (fit != STORE_FITS || upgrades) {
    enum ff_rc rc = change(s, conn, &stored, e);
    /* This role may not own the tables. The engine then waits for `ff schema upgrade`, which shows the cause. */
    return rc && fit == STORE_WAITS && !s->upgrades ? unfit(s, fit, &stored, e) : rc;
  }
  if (format > own.format) TRY(add_types(s, conn, e));
  else if (raise && stored.format.oldest < own.format) return raise_format(s, conn, e);
  accept(s, conn, &stored);
  *done = true;
  return FF_OK;
}

/* No time-out ends the wait for a missing standby. A change of the schema that a fail-over loses is made again, and the
 * first write behind it waits for both. */
#define WITHOUT_STANDBY "SET LOCAL synchronous_commit=local;"

/* Where all tables are published, rows of one without a key could not be changed any more. Who does not own the tables,
 * or would wait for others, leaves it to the next. */
static void identify_rows(struct postgres_store *s, PGconn *conn) {
  static const char *const keyless[] = {"meta", "event_mark", "execution_fixed"};
  struct buffer sql;
  PGresult *r;
  struct ff_error ignored;
  if (query(s, conn,
            "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace WHERE "
            "n.nspname=$1 AND c.relname='meta' AND c.relreplident='d' AND "
            "pg_has_role(c.relowner,'USAGE')",
            s->target.schema, &r, &ignored))
    return;
  bool lacks = PQntuples(r) == 1;
  PQclear(r);
  if (!lacks) return;
  buffer_init(&sql);
  buffer_append_c(&sql, "BEGIN;" WITHOUT_STANDBY "SET LOCAL lock_timeout=500");
  for (size_t i = 0; i < ARRAY_LEN(keyless); i++) {
    buffer_append_c(&sql, ";ALTER TABLE ");
    postgres_table(&sql, s->target.schema, keyless[i], "");
    buffer_append_c(&sql, " REPLICA IDENTITY FULL");
  }
  buffer_append_c(&sql, ";COMMIT");
  if (postgres_run(s, conn, sql.ptr, "set the replica identity", NULL, &ignored))
    PQclear(PQexec(conn, "ROLLBACK"));
  buffer_fini(&sql);
}

static enum ff_rc migrate_once(struct postgres_store *s, PGconn *conn, bool raise, bool *done,
                               struct ff_error *e) {
  char begin[256];
  snprintf(begin, sizeof begin,
           "BEGIN;" WITHOUT_STANDBY "SET LOCAL statement_timeout=0;"
           "SELECT pg_advisory_xact_lock(%lld);SET LOCAL lock_timeout=%lld",
           (long long)postgres_lock_key(s->target.schema, "migrate"),
           (long long)s->target.statement_timeout_ms / 2);
  enum ff_rc rc = postgres_run(s, conn, begin, "upgrade the schema", NULL, e);
  if (!rc) rc = bring_up(s, conn, raise, done, e);
  if (!rc) rc = postgres_run(s, conn, "COMMIT", "upgrade the schema", NULL, e);
  if (rc) PQclear(PQexec(conn, "ROLLBACK"));
  return rc;
}

/* A dump can hold a table for hours, so the retries end after half the statement timeout. */
static enum ff_rc migrate_fully(struct postgres_store *s, PGconn *conn, bool raise, bool *applied,
                                struct ff_error *e) {
  int64_t deadline_us = clock_monotonic_us() + s->target.statement_timeout_ms / 2 * 1000;
  for (;;) {
    struct ff_error why;
    bool done = false;
    enum ff_rc rc = migrate_once(s, conn, raise, &done, &why);
    if (!rc && done) return FF_OK;
    *applied |= !rc;
    bool locked = rc && failed_with(&why, "55P03");
    if (!rc || (locked && clock_monotonic_us() < deadline_us)) continue;
    if (locked) error_context(&why, "waits_for", "lock");
    if (e) *e = why;
    return rc;
  }
}

static bool has_older_engine(struct postgres_store *s) {
  int64_t oldest = 0;
  struct ff_error ignored;
  return store_oldest_engine(&s->base, &oldest, &ignored) == FF_OK && oldest >= own.oldest &&
         oldest < own.format;
}

/* The caller has decided about the engines that are connected now. A build can take hours, and a
 * rollback may begin during that time. */
static enum ff_rc prepare_raise(struct postgres_store *s, PGconn *conn, bool *applied,
                                struct ff_error *e) {
  bool checks_again = !store_is_raised(&s->base) && !has_older_engine(s);
  TRY(postgres_build_indexes(s, conn, applied, e));
  if (!checks_again || !has_older_engine(s)) return FF_OK;
  return error_set(e, FF_CODE_unavailable,
                   "the format was not raised, because an older engine connected during the index "
                   "build; check `ff schema status`, then run `ff schema upgrade` again");
}

enum ff_rc postgres_schema_migrate(struct postgres_store *s, PGconn *conn, bool *applied,
                                   struct ff_error *e) {
  *applied = false;
  if (s->target.read_only) return postgres_schema_check(s, conn, e);
  TRY(migrate_fully(s, conn, false, applied, e));
  identify_rows(s, conn);
  *applied |= postgres_submit_upgrade(s, conn);
  if (!s->upgrades || s->base.traits.schema_generation != own.format) return FF_OK;
  TRY(prepare_raise(s, conn, applied, e));
  TRY(migrate_fully(s, conn, true, applied, e));
  return postgres_build_indexes(s, conn, applied, e); /* drops the retired indexes */
}
