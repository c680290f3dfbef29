/*
 * What the server is and promises: version, encoding, durability, and whether it takes writes.
 */
#include "store/postgres/connection.h"

#include <stdlib.h>

static enum ff_rc demand_consent(struct postgres_store *s, const char *what, struct ff_error *e) {
  const char *environment = getenv("FF_DEV_MODE");
  if (s->dev_mode || (environment && strcmp(environment, "1") == 0)) return FF_OK;
  return error_set(e, FF_CODE_requires_dev_mode,
                   "%s: %s requires FF_DEV_MODE=1, because a server crash can lose acknowledged "
                   "work; turn the setting on for production",
                   s->target.shown, what);
}

static enum ff_rc look_at_durability(struct postgres_store *s, const PGresult *r,
                                     struct ff_error *e) {
  struct store_traits *t = &s->base.traits;
  const char *commit = PQgetvalue(r, 0, 0), *sync = PQgetvalue(r, 0, 1);
  const char *pages = PQgetvalue(r, 0, 2);
  const char *missing = strcmp(sync, "on") != 0      ? "fsync=off"
                        : strcmp(commit, "off") == 0 ? "synchronous_commit=off"
                        : strcmp(pages, "on") != 0   ? "full_page_writes=off"
                                                     : NULL;
  t->durable = !missing;
  t->remedy = "set fsync, full_page_writes and synchronous_commit to on";
  if (missing) snprintf(t->durability, sizeof t->durability, "none (%s)", missing);
  else snprintf(t->durability, sizeof t->durability, "fsync"); /* on this server, at the least */
  return missing ? demand_consent(s, missing, e) : FF_OK;
}

/* The Python SDK asks the application's connection the same (transactions.py). */
static void identify_database(struct postgres_store *s, PGconn *conn, const char *oid) {
  struct store_traits *t = &s->base.traits;
  PGresult *r = PQexec(conn, "SELECT '@'||system_identifier FROM pg_control_system()");
  bool is_known = PQresultStatus(r) == PGRES_TUPLES_OK && PQntuples(r) == 1;
  snprintf(t->database_id, sizeof t->database_id, "%.10s%.24s", oid,
           is_known ? PQgetvalue(r, 0, 0) : "");
  t->sql_schema = s->target.schema;
  PQclear(r);
}

enum ff_rc postgres_look(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  const char *encoding = PQparameterStatus(conn, "server_encoding");
  if (!encoding || strcmp(encoding, "UTF8") != 0)
    return error_set(e, FF_CODE_config,
                     "%s: the database's encoding is %s; create the database with ENCODING 'UTF8'",
                     s->target.shown, encoding ? encoding : "unknown");
  snprintf(s->base.traits.version, sizeof s->base.traits.version, "PostgreSQL %.40s",
           PQparameterStatus(conn, "server_version"));
  PGresult *r;
  enum ff_rc rc =
      postgres_run(s, conn,
                   "SELECT current_setting('synchronous_commit'),current_setting('fsync'),"
                   "current_setting('full_page_writes'),pg_is_in_recovery(),"
                   "(SELECT oid FROM pg_database WHERE datname=current_database())",
                   "query the server's status", &r, e);
  if (rc) return rc;
  identify_database(s, conn, PQgetvalue(r, 0, 4));
  if (PQgetvalue(r, 0, 3)[0] == 't' && !s->target.read_only)
    rc = error_set(e, FF_CODE_store_read_only,
                   "%s: the server is a read-only replica; connect to the primary "
                   "(target_session_attrs=read-write), or read with mode=ro",
                   s->target.shown);
  if (!rc) rc = look_at_durability(s, r, e);
  PQclear(r);
  return rc;
}

/* What the server would let us do: mode=ro, which is our own setting, says nothing of it. Who is no member of
 * pg_read_all_stats does not see how a standby takes part, but whether there is one. */
enum ff_rc postgres_room(struct store *store, struct store_use *out, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  PGconn *conn;
  PGresult *r;
  *out = (struct store_use){0};
  TRY(postgres_connect(s, &conn, e));
  enum ff_rc rc = postgres_run(
      s, conn,
      "SELECT pg_is_in_recovery(),(SELECT reset_val FROM pg_settings WHERE "
      "name='default_transaction_read_only'),EXISTS(SELECT 1 FROM pg_stat_activity WHERE "
      "wait_event='SyncRep' AND state_change<clock_timestamp()-interval '2 s') OR "
      "current_setting('synchronous_standby_names')<>'' AND "
      "current_setting('synchronous_commit') NOT IN ('off','local') AND NOT EXISTS(SELECT 1 FROM "
      "pg_stat_replication WHERE coalesce(sync_state,'sync') IN ('sync','quorum')),"
      "pg_database_size(current_database()),"
      "'off' IN (current_setting('fsync'),current_setting('synchronous_commit'),"
      "current_setting('full_page_writes'))",
      "query the server's status", &r, e);
  if (!rc && PQgetvalue(r, 0, 0)[0] == 't') out->refuses = "the server is a replica";
  else if (!rc && strcmp(PQgetvalue(r, 0, 1), "on") == 0)
    out->refuses = "default_transaction_read_only is on";
  else if (!rc && PQgetvalue(r, 0, 2)[0] == 't')
    out->waits =
        "commits are waiting for a synchronous standby (compare pg_stat_replication with "
        "synchronous_standby_names)";
  if (!rc && store->traits.durable && PQgetvalue(r, 0, 4)[0] == 't')
    out->risk =
        "a crash can now lose acknowledged work: fsync, synchronous_commit or "
        "full_page_writes has been turned off; set all three to on";
  if (!rc && !parse_u64(ff_text(PQgetvalue(r, 0, 3)), &out->used)) out->used = 0;
  if (!rc) PQclear(r);
  PQfinish(conn);
  return rc;
}
