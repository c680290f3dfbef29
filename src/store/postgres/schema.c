/*
 * Reads the stored format and fingerprint, and decides whether this program can use the schema.
 *
 * Every transaction reads both to notice a change. Rows travel in composite types, and a kind with new columns gets
 * types with a new name.
 */
#include "store/postgres/schema.h"

#include "store/postgres/completeness.h"
#include "store/postgres/migrate_indexes.h"

#include <stdlib.h>

enum ff_rc postgres_schema_query(struct postgres_store *s, PGconn *conn, const char *sql,
                                 const char *param, PGresult **out, struct ff_error *e) {
  return postgres_query(s, conn, sql, (const char *[]){param, NULL}, "read the schema", out, e);
}

/* Outside a restore, a missing index only makes the store slower, and `ff doctor` reports it. */
static enum ff_rc check_complete(struct postgres_store *s, PGconn *conn,
                                 const struct postgres_schema *stored, struct ff_error *e) {
  const char *index;
  if (stored->meta_oid && stored->meta_oid == atomic_load(&s->meta_oid)) return FF_OK;
  TRY(postgres_check_restored_keys(s, conn, e));
  TRY(postgres_find_missing_index(s, conn, stored->format.oldest, &index, e));
  return index || !stored->format.format ? postgres_check_no_restore(s, conn, e) : FF_OK;
}

enum ff_rc postgres_schema_read(struct postgres_store *s, PGconn *conn, struct postgres_schema *out,
                                struct ff_error *e) {
  PGresult *r;
  *out = (struct postgres_schema){{0, 0}, 0, 0};
  enum ff_rc rc = postgres_schema_query(s, conn, POSTGRES_META_COLUMNS, s->target.schema, &r, e);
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

/* Transactions compare the fingerprint but don't read `oldest`, so raising the format must change the fingerprint. */
uint64_t postgres_fingerprint_at(const struct postgres_store *s, struct store_format format) {
  return s->fingerprint ^ (uint64_t)(format.format - format.oldest);
}

enum store_fit postgres_schema_fit(const struct postgres_store *s,
                                   const struct postgres_schema *stored) {
  return store_fit(RECORD_FORMAT, stored->format,
                   stored->fingerprint == postgres_fingerprint_at(s, stored->format));
}

struct postgres_schema_name postgres_schema_name(const struct postgres_store *s) {
  struct postgres_schema_name name;
  snprintf(name.text, sizeof name.text, "%s, schema %s", s->target.shown, s->target.schema);
  return name;
}

void postgres_schema_accept(struct postgres_store *s, PGconn *conn,
                            const struct postgres_schema *stored) {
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
  struct postgres_schema stored;
  TRY(postgres_schema_read(s, conn, &stored, e));
  enum store_fit fit = postgres_schema_fit(s, &stored);
  struct postgres_schema_name name = postgres_schema_name(s);
  /* Who only reads finds all its columns where the formats are the same. */
  if (fit != STORE_FITS && stored.format.format != RECORD_FORMAT)
    return store_fit_error(fit, name.text, stored.format, e);
  TRY(store_check_still_migrated(&s->base, name.text, stored.format.oldest, e));
  postgres_schema_accept(s, conn, &stored);
  return FF_OK;
}

enum ff_rc postgres_schema_compare(struct postgres_store *s, PGconn *conn, int64_t format,
                                   uint64_t fingerprint, struct ff_error *e) {
  if (format == atomic_load(&s->accepted_format) &&
      fingerprint == atomic_load(&s->accepted_fingerprint))
    return FF_OK;
  return postgres_schema_check(s, conn, e);
}

bool postgres_parse_type_name(const char *name, unsigned *kind, unsigned *shape) {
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

void postgres_types_sql(const struct postgres_store *s, struct buffer *out) {
  buffer_printf(out,
                "SELECT typname,oid FROM pg_type WHERE typtype='c' AND "
                "typnamespace=(SELECT relnamespace FROM pg_class WHERE oid=%lld)",
                (long long)atomic_load(&s->meta_oid));
}

enum ff_rc postgres_types_parse(struct postgres_session *c, const PGresult *r, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  memset(c->types, 0, sizeof c->types);
  for (int i = 0; i < PQntuples(r); i++) {
    unsigned kind, shape;
    if (postgres_parse_type_name(PQgetvalue(r, i, 0), &kind, &shape))
      c->types[kind][shape] = (Oid)strtoul(PQgetvalue(r, i, 1), NULL, 10);
  }
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT && !rc; kind++)
    if (!c->types[kind][POSTGRES_ROW])
      rc = error_set(e, FF_CODE_corruption,
                     "%s: the store is corrupt, because schema %s lacks the type %s_row; restore "
                     "it from a backup", c->store->target.shown, c->store->target.schema,
                     record_infos[kind].name);
  return rc;
}

enum ff_rc postgres_types_load(struct postgres_session *c, struct ff_error *e) {
  struct buffer sql;
  PGresult *r = NULL;
  buffer_init(&sql);
  postgres_types_sql(c->store, &sql);
  enum ff_rc rc = postgres_query(c->store, c->conn, sql.ptr, NULL, "read the schema", &r, e);
  if (!rc) rc = postgres_types_parse(c, r, e);
  PQclear(r);
  buffer_fini(&sql);
  return rc;
}
