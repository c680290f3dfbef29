/*
 * Checks the server's version, encoding and durability, and whether it accepts writes.
 */
#include "store/postgres/completeness.h"
#include "store/postgres/migrate_indexes.h"

#include <stdlib.h>

/* Returns the setting with which the server can lose commits, or NULL if there is none or the URL accepts it. */
static const char *find_unsafe_setting(const struct postgres_store *s, const PGconn *conn) {
  const char *setting = postgres_link(conn)->unsafe_setting;
  bool is_accepted = s->target.atomic_pages && strcmp(setting, POSTGRES_TORN_PAGES) == 0;
  return *setting && !is_accepted ? setting : NULL;
}

static enum ff_rc demand_consent(struct postgres_store *s, const char *what, struct ff_error *e) {
  if (s->dev_mode) return FF_OK;
  if (strcmp(what, POSTGRES_TORN_PAGES) == 0)
    return error_set(e, FF_CODE_requires_dev_mode,
                     "%.64s: " POSTGRES_TORN_PAGES
                     " requires FF_DEV_MODE=1, because a crash can corrupt "
                     "data; turn it on, or add atomic_page_writes=1 to the URL if the storage "
                     "prevents torn pages, as ZFS does",
                     s->target.shown);
  return error_set(e, FF_CODE_requires_dev_mode,
                   "%s: %s requires FF_DEV_MODE=1, because a server crash can lose acknowledged "
                   "work; turn the setting on for production",
                   s->target.shown, what);
}

static enum ff_rc check_durability(struct postgres_store *s, const PGconn *conn,
                                   struct ff_error *e) {
  bool is_neon = postgres_link(conn)->is_neon;
  struct store_traits *t = &s->base.traits;
  const char *missing = find_unsafe_setting(s, conn);
  t->durable = !missing;
  t->remedy = is_neon ? "set synchronous_commit to on" : "set fsync and full_page_writes to on";
  if (missing) snprintf(t->durability, sizeof t->durability, "none (%s)", missing);
  else snprintf(t->durability, sizeof t->durability, "fsync%s", is_neon ? " (Neon storage)" : "");
  return missing ? demand_consent(s, missing, e) : FF_OK;
}

enum ff_rc postgres_recheck_durability(struct postgres_store *s, const PGconn *conn,
                                       struct ff_error *e) {
  const char *setting = find_unsafe_setting(s, conn);
  bool is_unsafe = setting && !s->target.read_only && !s->dev_mode;
  atomic_store(&s->is_unsafe, is_unsafe);
  if (!is_unsafe) return FF_OK;
  enum ff_rc rc =
      error_set(e, FF_CODE_transport,
                "%.100s: the store can lose runs in a crash, because PostgreSQL now has %s; %s",
                s->target.shown, setting, s->base.traits.remedy);
  error_context(e, "waits_for", "persistence");
  return rc;
}

enum ff_rc postgres_check_server(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  const char *encoding = PQparameterStatus(conn, "server_encoding");
  if (!encoding || strcmp(encoding, "UTF8") != 0)
    return error_set(e, FF_CODE_config,
                     "%s: the database's encoding is %s; create the database with ENCODING 'UTF8'",
                     s->target.shown, encoding ? encoding : "unknown");
  snprintf(s->base.traits.version, sizeof s->base.traits.version, "PostgreSQL %.40s",
           PQparameterStatus(conn, "server_version"));
  if (postgres_link(conn)->standby && !s->target.read_only)
    return error_set(e, FF_CODE_store_read_only,
                     "%s: the server is a read-only replica; connect to the primary "
                     "(target_session_attrs=read-write), or read with mode=ro",
                     s->target.shown);
  return check_durability(s, conn, e);
}

/* Scans read past every row that vacuum may not remove yet. The start of a transaction is hidden from other roles, and
 * a slot has none, so those are measured by the number of transactions since. */
static void find_vacuum_blocker(PGconn *conn, struct store_use *out) {
  PGresult *r = postgres_exec(
      conn,
      "SELECT what||coalesce(', open for '||extract(epoch FROM now()-since)::int8||' s,','') FROM ("
      "SELECT format('the transaction of process %s (%s)',pid,"
      "concat_ws(', ',usename,nullif(application_name,''))),xact_start,"
      "greatest(age(backend_xmin),age(backend_xid)),"
      "CASE WHEN datid IS NULL THEN 100000 ELSE 10000 END FROM pg_stat_activity "
      "WHERE (datname=current_database() OR datid IS NULL OR backend_xid IS NOT NULL) AND "
      "usename IS NOT NULL AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum) UNION ALL "
      "SELECT format('the prepared transaction %L',gid),prepared,age(transaction),0 "
      "FROM pg_prepared_xacts UNION ALL "
      "SELECT 'the replication slot '||slot_name,NULL,age(xmin),100000 FROM pg_replication_slots"
      ") t(what,since,behind,allowed) WHERE behind>0 AND "
      "coalesce(since<now()-interval '30 s',behind>allowed) ORDER BY behind DESC LIMIT 1",
      NULL, POSTGRES_BRIEF_MS);
  if (PQntuples(r))
    snprintf(out->slowdown, sizeof out->slowdown,
             "%.160s keeps vacuum from removing old rows; tables grow and some queries get slower "
             "until it ends",
             PQgetvalue(r, 0, 0));
  PQclear(r);
}

static enum ff_rc check_keys_and_indexes(struct postgres_store *s, PGconn *conn,
                                         struct store_use *out, struct ff_error *e) {
  const char *index;
  TRY(postgres_check_keys(s, conn, e));
  TRY(postgres_find_missing_index(s, conn, s->base.traits.raised_format, &index, e));
  if (index)
    snprintf(out->slowdown, sizeof out->slowdown,
             "the index %s is missing or invalid; run `ff schema upgrade` to build it", index);
  return FF_OK;
}

/* A role outside pg_read_all_stats can see that a standby exists, but not its sync state. */
#define AWAITS_STANDBY                                                                \
  "EXISTS(SELECT 1 FROM pg_stat_activity WHERE wait_event='SyncRep' AND "             \
  "state_change<clock_timestamp()-interval '2 s') OR "                                \
  "current_setting('synchronous_standby_names')<>'' AND "                             \
  "current_setting('synchronous_commit') <>'local' AND NOT EXISTS(SELECT "            \
  "1 FROM pg_stat_replication WHERE coalesce(sync_state,'sync') IN ('sync','quorum'))"

static const char awaits_standby[] =
    "commits are waiting for a synchronous standby (compare pg_stat_replication with "
    "synchronous_standby_names)";

/* Omits pg_database_size, which reads the size of every file of every table in the database. */
enum ff_rc postgres_commit_wait(struct store *store, const char **reason, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  PGconn *conn;
  PGresult *r;
  TRY(postgres_connect(s, &conn, e));
  enum ff_rc rc = postgres_query(
      s, conn,
      "SELECT NOT pg_is_in_recovery() AND (SELECT reset_val<>'on' FROM pg_settings WHERE "
      "name='default_transaction_read_only') AND (" AWAITS_STANDBY ")",
      NULL, "query the server's status", &r, e);
  if (!rc && PQgetvalue(r, 0, 0)[0] == 't') *reason = awaits_standby;
  if (!rc) PQclear(r);
  if (!rc) rc = postgres_recheck_durability(s, conn, e);
  PQfinish(conn);
  return rc;
}

/* Reports whether the server would accept writes, regardless of our own mode=ro. */
enum ff_rc postgres_room(struct store *store, struct store_use *out, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  PGconn *conn;
  PGresult *r;
  struct ff_error why;
  *out = (struct store_use){0};
  TRY(postgres_connect(s, &conn, e));
  enum ff_rc rc =
      postgres_query(s, conn,
                     "SELECT pg_is_in_recovery(),(SELECT reset_val FROM pg_settings WHERE "
                     "name='default_transaction_read_only')," AWAITS_STANDBY
                     ","
                     "pg_database_size(current_database())",
                     NULL, "query the server's status", &r, e);
  if (!rc && PQgetvalue(r, 0, 0)[0] == 't') out->refuses = "the server is a replica";
  else if (!rc && strcmp(PQgetvalue(r, 0, 1), "on") == 0)
    out->refuses = "default_transaction_read_only is on";
  else if (!rc && PQgetvalue(r, 0, 2)[0] == 't') out->waits = awaits_standby;
  if (!rc && postgres_recheck_durability(s, conn, &why) != FF_OK)
    snprintf(out->unsafe, sizeof out->unsafe, "%s", why.detail);
  else if (!rc && store->traits.durable && find_unsafe_setting(s, conn))
    out->risk =
        "a crash can now lose acknowledged work: fsync or full_page_writes has been turned off; "
        "set both to on (on Neon, set synchronous_commit to on)";
  if (!rc && !parse_u64(ff_text(PQgetvalue(r, 0, 3)), &out->used)) out->used = 0;
  if (!rc) PQclear(r);
  if (!rc) find_vacuum_blocker(conn, out);
  if (!rc) rc = check_keys_and_indexes(s, conn, out, e);
  PQfinish(conn);
  return rc;
}
