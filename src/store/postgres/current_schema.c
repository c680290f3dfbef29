/*
 * Checks the whole catalog in one statement: see current_schema.h.
 */
#include "store/postgres/current_schema.h"

#include "store/postgres/completeness.h"
#include "store/postgres/migrate_indexes.h"
#include "store/postgres/schema.h"

/* The rows have the columns of postgres_indexes_sql, followed by one of these letters. */
enum { TYPE_COLUMN = 3 };
enum { INDEX_ROW = 'i', META_ROW = 'm', KEYLESS_TABLE_ROW = 'k', REPAIR_ROW = 'r' };

const char postgres_no_replica_identity_sql[] =
    "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace WHERE n.nspname=$1 AND "
    "c.relname='meta' AND c.relreplident='d' AND pg_has_role(c.relowner,'USAGE')";

static void append_rows(struct buffer *sql, char type, const char *query) {
  buffer_printf(sql, " UNION ALL SELECT value::text,false,false,'%c' FROM (%s) t(value)", type,
                query);
}

static void append_catalog(const char *schema, struct buffer *sql) {
  buffer_printf(sql, "SELECT name::text,is_valid,false,'%c' FROM (%s) t(name,is_valid)", INDEX_ROW,
                postgres_indexes_sql);
  append_rows(sql, KEYLESS_TABLE_ROW, postgres_keyless_tables_sql);
  append_rows(sql, REPAIR_ROW, postgres_no_replica_identity_sql);
  append_rows(sql, REPAIR_ROW, postgres_outdated_submit_sql);
  buffer_printf(sql,
                " UNION ALL SELECT concat_ws(' ',generation,oldest,fingerprint,tableoid),false,"
                "false,'%c' FROM ",
                META_ROW);
  postgres_table(sql, schema, "meta", "");
}

static bool parse_meta(const char *text, struct postgres_schema *out) {
  int64_t fingerprint = 0;
  int64_t *numbers[] = {&out->format.format, &out->format.oldest, &fingerprint, &out->meta_oid};
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
    size_t length = strcspn(text, " ");
    if (!parse_i64(text_of(text, length), numbers[i])) return false;
    text += length + (text[length] == ' ');
  }
  out->fingerprint = (uint64_t)fingerprint;
  return true;
}

/* Returns false if a table is incomplete or needs a repair. */
static bool parse_tables(const PGresult *catalog, struct postgres_schema *stored) {
  unsigned meta_rows = 0;
  for (int row = 0; row < PQntuples(catalog); row++) {
    const char *value = PQgetvalue(catalog, row, 0);
    char type = *PQgetvalue(catalog, row, TYPE_COLUMN);
    if (type == REPAIR_ROW) return false;
    if (type == KEYLESS_TABLE_ROW && postgres_table_needs_key(value)) return false;
    if (type == META_ROW && !parse_meta(value, stored)) return false;
    meta_rows += type == META_ROW;
  }
  return meta_rows == 1;
}

static bool has_own_format(const struct postgres_store *s, const struct postgres_schema *stored) {
  return stored->format.format == RECORD_FORMAT && stored->format.oldest >= RECORD_OLDEST &&
         postgres_schema_fit(s, stored) == STORE_FITS;
}

enum ff_rc postgres_accept_if_current(struct postgres_store *s, PGconn *conn, bool *is_current,
                                      struct ff_error *e) {
  struct postgres_schema stored = {0};
  struct ff_error why;
  struct buffer sql;
  PGresult *catalog = NULL;
  *is_current = false;
  if (!postgres_link(conn)->has_meta) return FF_OK;
  buffer_init(&sql);
  append_catalog(s->target.schema, &sql);
  enum ff_rc rc = postgres_schema_query(s, conn, sql.ptr, s->target.schema, &catalog, &why);
  buffer_fini(&sql);
  *is_current = rc == FF_OK && parse_tables(catalog, &stored) && has_own_format(s, &stored) &&
                !postgres_first_missing_index(catalog, stored.format.oldest);
  PQclear(catalog);
  if (*is_current) postgres_schema_accept(s, conn, &stored);
  /* The caller also handles a table that has been dropped since, or that is locked by a migration. */
  if (rc == FF_OK || PQtransactionStatus(conn) == PQTRANS_IDLE) return FF_OK;
  if (e) *e = why;
  return rc;
}
