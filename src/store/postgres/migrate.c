/*
 * Adds the missing parts of the schema, and raises its format (store/format.h).
 *
 * One program at a time migrates, under an advisory lock. Older engines keep working during an additive change, so
 * nothing that they use is removed. Engines lock tables in any order, so a migration that locked several would deadlock
 * with them. An additive change therefore alters one table in each transaction, and its last transaction locks no table
 * against engines.
 */
#include "store/own_objects.h"
#include "store/postgres/current_schema.h"
#include "store/postgres/migrate_ddl.h"
#include "store/postgres/migrate_indexes.h"
#include "store/postgres/preserve.h"

/* Engines queue behind a migration that waits for a table, so it waits briefly and then lets them catch up. */
#define BRIEF_LOCK_WAIT "SET LOCAL lock_timeout=250;"
#define PAUSE_AFTER_LOCK_WAIT "SELECT pg_sleep(0.75)"

static bool is_table(const char *name) {
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (strcmp(name, record_infos[kind].name) == 0) return true;
  return false;
}

/* Is a view (v), a type (c) or an index on a table (i) one that this program makes? */
static bool is_derived(char what, const char *name, const char *table) {
  unsigned kind, shape;
  if (what == 'v') return store_is_own_view(name);
  if (what == 'c') return postgres_parse_type_name(name, &kind, &shape);
  if (what != 'i' || !store_is_own_index(name)) return false;
  size_t n = strlen(record_infos[POSTGRES_ASIDE_KIND].name);
  return is_table(table) || (strncmp(table, record_infos[POSTGRES_ASIDE_KIND].name, n) == 0 &&
                             strcmp(table + n, "_fixed") == 0);
}

/* Tables, views, types and indexes that are no keys, each with its table. */
static enum ff_rc stored_things(struct postgres_store *s, PGconn *conn, PGresult **out,
                                struct ff_error *e) {
  return postgres_schema_query(
      s, conn,
      "SELECT c.relkind,c.relname,coalesce(t.relname,'') FROM pg_class c JOIN pg_namespace n ON "
      "n.oid=c.relnamespace LEFT JOIN pg_index x ON x.indexrelid=c.oid LEFT JOIN pg_class t ON "
      "t.oid=x.indrelid WHERE n.nspname=$1 AND c.relkind IN ('r','v','c','i') AND NOT EXISTS "
      "(SELECT 1 FROM pg_constraint k WHERE k.conindid=c.oid)",
      s->target.schema, out, e);
}

/* Drops what is created again: all that is derived where older programs have to stop, but views are only set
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

/* The row of meta is updated in place, because engines may be updating it too. The hint makes them read it at once. */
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
                (int)format.format, (int)format.oldest,
                (long long)postgres_fingerprint_at(s, format));
  postgres_table(sql, schema, "event_mark", "");
  buffer_append_c(sql, " SELECT 0 WHERE NOT EXISTS (SELECT 1 FROM ");
  postgres_table(sql, schema, "event_mark", "");
  buffer_append_c(sql, ")");
}

/* In Prisma's URLs, `schema` names the application's schema. */
static enum ff_rc reject_prisma_schema(const struct postgres_store *s, struct ff_error *e) {
  return error_field(e, FF_CODE_config, "url",
                     "Prisma Migrate manages schema %s and would drop FlowFabric's tables; remove "
                     "schema=%s from the URL, or name another schema",
                     s->target.schema, s->target.schema);
}

/* A schema without ours may be one of another program: its tables are not made into ours. */
static enum ff_rc refuse_strangers(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc = postgres_schema_query(s, conn,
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
    if (strcmp(PQgetvalue(r, i, 0), "_prisma_migrations") == 0) rc = reject_prisma_schema(s, e);
  PQclear(r);
  return rc;
}

static enum ff_rc create_schema(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *r;
  enum ff_rc rc = postgres_schema_query(s, conn, "SELECT 1 FROM pg_namespace WHERE nspname=$1",
                                        s->target.schema, &r, e);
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

static enum ff_rc change(struct postgres_store *s, PGconn *conn,
                         const struct postgres_schema *stored, struct ff_error *e) {
  struct buffer tables, derived, steps;
  PGresult *things = NULL;
  int64_t format = stored->format.format;
  bool is_offline = format < FIRST_ONLINE_FORMAT;
  if (!format) TRY(create_schema(s, conn, e));
  else if (is_offline) TRY(lock_writers(s, conn, e));
  else TRY(postgres_run(s, conn, BRIEF_LOCK_WAIT, "upgrade the schema", NULL, e));
  TRY(postgres_schema_query(s, conn, postgres_preserve_begin_sql, s->target.schema, &things, e));
  PQclear(things);
  TRY(stored_things(s, conn, &things, e));
  buffer_init(&tables);
  buffer_init(&derived);
  buffer_init(&steps);
  postgres_schema_ddl(s->target.schema, is_offline ? NULL : things, &tables, &derived);
  enum ff_rc rc = postgres_run(s, conn, tables.ptr, "create the tables", NULL, e);
  if (!rc && is_offline) rc = postgres_missing_columns_ddl(s, conn, NULL, &steps, e);
  if (!rc) {
    drop_sql(s, things, is_offline, &steps);
    buffer_append_text(&steps, buffer_text(&derived));
    postgres_submit_ddl(s->target.schema, &steps);
    if (format) postgres_preserve_finish_sql(&steps);
    rows_sql(s, store_format_after(stored->format), &steps);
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
    postgres_type_ddl(s->target.schema, (enum record_kind)kind, things, &sql);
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
  enum ff_rc rc = postgres_missing_columns_ddl(s, conn, &table, &columns, e);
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

static enum ff_rc write_format(struct postgres_store *s, PGconn *conn, struct store_format format,
                               struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  rows_sql(s, format, &sql);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "upgrade the schema", NULL, e);
  buffer_fini(&sql);
  return rc;
}

static bool failed_with(const struct ff_error *e, const char *sqlstate) {
  const char *state = ff_error_context_get(e, "sqlstate");
  return state && strcmp(state, sqlstate) == 0;
}

/* An engine whose role doesn't own the tables waits for the owner. */
static enum ff_rc wait_for_owner(const struct postgres_store *s, struct ff_error *e) {
  enum ff_rc rc =
      error_set(e, FF_CODE_unavailable,
                "%s: this role lacks the privileges for the schema upgrade to format %d; run `ff "
                "schema` as the owner of the tables",
                s->target.shown, RECORD_FORMAT);
  error_context(e, "waits_for", "schema");
  return rc;
}

static enum ff_rc explain_privileges(const struct postgres_store *s, enum ff_rc rc,
                                     struct ff_error *e) {
  return rc && !s->upgrades && failed_with(e, "42501") ? wait_for_owner(s, e) : rc;
}

/* Another role could write the new format but not build the indexes. The previous release can't raise a store that has
 * a newer format, so such a role must not begin the migration. */
static enum ff_rc require_owner(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *r;
  TRY(postgres_schema_query(
      s, conn,
      "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace WHERE n.nspname=$1 "
      "AND c.relname='execution' AND pg_has_role(c.relowner,'USAGE')",
      s->target.schema, &r, e));
  bool is_owner = PQntuples(r) == 1;
  PQclear(r);
  return is_owner ? FF_OK : wait_for_owner(s, e);
}

static enum ff_rc add_missing(struct postgres_store *s, PGconn *conn,
                              const struct postgres_schema *stored, struct ff_error *e) {
  bool widened = false;
  if (stored->format.format >= FIRST_ONLINE_FORMAT) TRY(widen_one_table(s, conn, &widened, e));
  return widened ? FF_OK : change(s, conn, stored, e);
}

/* Makes the next change. *done: none was left, and this program can work on the schema. */
static enum ff_rc bring_up(struct postgres_store *s, PGconn *conn, int raise_to, bool *done,
                           struct ff_error *e) {
  struct postgres_schema stored;
  struct postgres_schema_name name = postgres_schema_name(s);
  TRY(postgres_schema_read(s, conn, &stored, e));
  enum store_fit fit = postgres_schema_fit(s, &stored);
  if (fit == STORE_BEYOND) return store_fit_error(fit, name.text, stored.format, e);
  if (!s->upgrades) TRY(store_check_may_migrate(&s->base, name.text, stored.format, s->visitor, e));
  if (!stored.format.format) return change(s, conn, &stored, e);
  if (stored.format.oldest < RECORD_OLDEST) TRY(require_owner(s, conn, e));
  if (fit == STORE_ADDS) return explain_privileges(s, add_missing(s, conn, &stored, e), e);
  if (stored.format.format > RECORD_FORMAT) TRY(add_types(s, conn, e));
  else if (stored.format.format < RECORD_FORMAT) /* this format has changed no table */
    return write_format(s, conn, store_format_after(stored.format), e);
  else if (stored.format.oldest < raise_to)
    return write_format(s, conn, (struct store_format){RECORD_FORMAT, raise_to}, e);
  postgres_schema_accept(s, conn, &stored);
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
  if (postgres_schema_query(s, conn, postgres_no_replica_identity_sql, s->target.schema, &r,
                            &ignored))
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

static enum ff_rc migrate_once(struct postgres_store *s, PGconn *conn, int raise_to, bool *done,
                               struct ff_error *e) {
  char begin[256];
  snprintf(begin, sizeof begin,
           "BEGIN;" WITHOUT_STANDBY
           "SET LOCAL statement_timeout=0;"
           "SELECT pg_advisory_xact_lock(%lld);SET LOCAL lock_timeout=%lld",
           (long long)postgres_lock_key(s->target.schema, "migrate"),
           (long long)s->target.statement_timeout_ms / 2);
  enum ff_rc rc = postgres_run(s, conn, begin, "upgrade the schema", NULL, e);
  if (!rc) rc = bring_up(s, conn, raise_to, done, e);
  if (!rc) rc = postgres_run(s, conn, "COMMIT", "upgrade the schema", NULL, e);
  if (rc) PQclear(PQexec(conn, "ROLLBACK"));
  return rc;
}

/* A dump can hold a table for hours, so the retries end after half the statement timeout. */
static enum ff_rc migrate_fully(struct postgres_store *s, PGconn *conn, int raise_to, bool *applied,
                                struct ff_error *e) {
  int64_t deadline_us = clock_monotonic_us() + s->target.statement_timeout_ms / 2 * 1000;
  for (;;) {
    struct ff_error why;
    bool done = false;
    enum ff_rc rc = migrate_once(s, conn, raise_to, &done, &why);
    if (!rc && done) return FF_OK;
    *applied |= !rc;
    bool locked = rc && failed_with(&why, "55P03");
    if (!rc || (locked && clock_monotonic_us() < deadline_us)) continue;
    if (locked) error_context(&why, "waits_for", "lock");
    if (e) *e = why;
    return rc;
  }
}

enum ff_rc postgres_schema_migrate(struct postgres_store *s, PGconn *conn, bool *applied,
                                   struct ff_error *e) {
  bool is_current;
  *applied = false;
  TRY(postgres_accept_if_current(s, conn, &is_current, e));
  if (is_current) return FF_OK;
  if (s->target.read_only) return postgres_schema_check(s, conn, e);
  TRY(migrate_fully(s, conn, 0, applied, e));
  identify_rows(s, conn);
  *applied |= postgres_submit_upgrade(s, conn);
  return FF_OK;
}

/* ---- raising the format ---- */

static bool has_older_engine(struct postgres_store *s, int format) {
  struct older_engine older;
  struct ff_error ignored;
  return store_find_older_engine(&s->base, format, &older, &ignored) == FF_OK && older.is_connected;
}

/* A build can take hours, and a rollback may begin during that time. Only an explicit upgrade locks
 * out the engines that were connected before. */
static enum ff_rc build_before_raise(struct postgres_store *s, PGconn *conn, int format,
                                     bool *applied, struct ff_error *e) {
  bool is_forced =
      s->base.traits.raised_format >= format || (s->upgrades && has_older_engine(s, format));
  TRY(explain_privileges(s, postgres_build_indexes(s, conn, applied, e), e));
  if (is_forced || !has_older_engine(s, format)) return FF_OK;
  enum ff_rc rc =
      error_set(e, FF_CODE_unavailable,
                "the format was not raised, because an older engine connected during the index "
                "build; check `ff schema status`, then run `ff schema upgrade` again");
  error_context(e, "waits_for", "schema");
  return rc;
}

static enum ff_rc raise_on(struct postgres_store *s, PGconn *conn, int format, bool *applied,
                           struct ff_error *e) {
  TRY(postgres_schema_check(s, conn, e));
  if (s->base.traits.schema_generation != RECORD_FORMAT) return FF_OK;
  if (s->base.traits.raised_format < format || s->upgrades) {
    TRY(build_before_raise(s, conn, format, applied, e));
    TRY(migrate_fully(s, conn, format, applied, e));
  }
  /* An unused index only slows down writes, so a role that can't drop it leaves it to the owner. */
  enum ff_rc rc = postgres_drop_retired_indexes(s, conn, applied, e);
  return rc && !s->upgrades && failed_with(e, "42501") ? FF_OK : rc;
}

enum ff_rc postgres_raise(struct store *store, int format, bool *applied, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  struct ff_error why;
  PGconn *conn;
  TRY(postgres_connect(s, &conn, e));
  enum ff_rc rc = raise_on(s, conn, format, applied, &why);
  PQfinish(conn);
  if (rc && e) *e = why;
  return rc;
}
