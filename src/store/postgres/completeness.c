/*
 * Checks of the catalog for an unfinished restore: see completeness.h.
 */
#include "store/postgres/completeness.h"

#define DOING "check the schema"

const char postgres_keyless_tables_sql[] =
    "SELECT c.relname FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace WHERE "
    "n.nspname=$1 AND c.relkind='r' AND NOT EXISTS(SELECT 1 FROM pg_index x WHERE "
    "x.indrelid=c.oid AND x.indisunique AND x.indisvalid) ORDER BY 1";

static const char list_run_indexes[] =
    "SELECT 1 FROM pg_index x JOIN pg_class c ON c.oid=x.indrelid JOIN pg_namespace n ON "
    "n.oid=c.relnamespace WHERE n.nspname=$1 AND c.relname='execution' AND NOT x.indisunique";

/* Appends nothing if the table needs no key, or belongs to another application. */
static void append_key_columns(const char *table, struct buffer *out) {
  if (strcmp(table, "limit_stripe") == 0) buffer_append_c(out, "name, stripe");
  if (strcmp(table, "event_pack") == 0) buffer_append_c(out, "id_1");
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    const struct record_info *info = &record_infos[kind];
    if (strcmp(table, info->name) != 0) continue;
    for (unsigned i = 0; i < info->key_count; i++)
      buffer_printf(out, "%s%s", i ? ", " : "", info->fields[i].name);
  }
}

bool postgres_table_needs_key(const char *table) {
  struct buffer columns;
  buffer_init(&columns);
  append_key_columns(table, &columns);
  bool needs_key = columns.len > 0;
  buffer_fini(&columns);
  return needs_key;
}

enum ff_rc postgres_check_keys(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  const char *params[] = {s->target.schema, NULL};
  PGresult *tables = NULL;
  struct buffer columns;
  enum ff_rc rc = FF_OK;
  TRY(postgres_query(s, conn, postgres_keyless_tables_sql, params, DOING, &tables, e));
  buffer_init(&columns);
  for (int row = 0; row < PQntuples(tables) && rc == FF_OK; row++) {
    const char *table = PQgetvalue(tables, row, 0);
    append_key_columns(table, &columns);
    if (!columns.len) continue;
    rc = error_set(e, FF_CODE_transport,
                   "the schema is incomplete: %s.%s lacks its primary key (%s); wait for the "
                   "restore to finish, or repair the table (see doc/guides/backups.md)",
                   s->target.schema, table, columns.ptr);
  }
  buffer_fini(&columns);
  PQclear(tables);
  return rc;
}

enum ff_rc postgres_check_restored_keys(struct postgres_store *s, PGconn *conn,
                                        struct ff_error *e) {
  const char *params[] = {s->target.schema, NULL};
  PGresult *indexes = NULL;
  struct ff_error problem;
  /* Read the later stage first, because a restore may advance between the queries. */
  TRY(postgres_query(s, conn, list_run_indexes, params, DOING, &indexes, e));
  bool has_indexes = PQntuples(indexes) > 0;
  PQclear(indexes);
  if (!has_indexes) return postgres_check_keys(s, conn, e);
  if (postgres_check_keys(s, conn, &problem) == FF_OK) return FF_OK;
  TRY(postgres_check_no_restore(s, conn, e));
  if (s->warn) s->warn(s->warn_user, problem.detail);
  return FF_OK;
}

enum ff_rc postgres_check_no_restore(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *sessions = NULL;
  TRY(postgres_query(s, conn,
                     "SELECT 1 FROM pg_stat_activity WHERE datname=current_database() AND "
                     "application_name='pg_restore'",
                     NULL, DOING, &sessions, e));
  bool is_restoring = PQntuples(sessions) > 0;
  PQclear(sessions);
  if (!is_restoring) return FF_OK;
  return error_set(e, FF_CODE_transport,
                   "%s: schema %s is incomplete, and pg_restore is connected; wait for the restore "
                   "to finish",
                   s->target.shown, s->target.schema);
}
