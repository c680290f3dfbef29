/*
 * Connections, made with every setting the store rests on.
 *
 * Plans are pinned: rows are found by the index that was declared for it, whatever the statistics
 * say about dead rows.
 */
#include "store/postgres/connection.h"

#include "base/os/socket.h"

#define SERVER_MIN 140000
#define FIRST_RESPONSE_MS 10000 /* a pooler accepts a login even if it has no server */

static const struct {
  const char *name, *value;
} settings[] = {
    {"search_path", "pg_catalog"},
    {"plan_cache_mode", "force_generic_plan"},
    {"jit", "off"},
    {"enable_seqscan", "off"},
    {"enable_hashjoin", "off"},
    {"enable_mergejoin", "off"},
    {"enable_bitmapscan", "off"},
    {"enable_sort", "off"},
    {"enable_memoize", "off"},
    {"enable_material", "off"}, /* or a lookup by keys reads all of a table that was analyzed while empty */
    {"max_parallel_workers_per_gather", "0"},
};

/* A shorter timeout of the server, the database or the role still applies. */
static void limit_timeout(const char *name, int64_t ms, const char *is_local, struct buffer *out) {
  buffer_printf(out,
                ",CASE WHEN current_setting('%s')::interval NOT BETWEEN '1ms' AND '%lldms' "
                "THEN set_config('%s','%lld',%s) END",
                name, (long long)ms, name, (long long)ms, is_local);
}

void postgres_settings_sql(const struct postgres_store *s, const PGconn *conn, struct buffer *out) {
  const struct postgres_link *link = postgres_link(conn);
  const char *is_local = link->pooled ? "true" : "false";
  for (size_t i = 0; i < ARRAY_LEN(settings); i++)
    buffer_printf(out, "%sset_config('%s','%s',%s)", i ? "," : "SELECT ", settings[i].name,
                  settings[i].value, is_local);
  limit_timeout("statement_timeout", s->target.statement_timeout_ms, is_local, out);
  limit_timeout("idle_in_transaction_session_timeout", s->target.idle_timeout_ms, is_local, out);
  /* This sets the value even if it is unchanged, so that a reload of the configuration can't turn it off. */
  buffer_printf(out,
                ",set_config('synchronous_commit',"
                "coalesce(nullif(current_setting('synchronous_commit'),'off'),'on'),%s)",
                is_local);
  /* The default method takes three times the CPU for a large input. */
  if (link->can_use_lz4)
    buffer_printf(out, ",set_config('default_toast_compression','lz4',%s)", is_local);
  if (link->pooled) buffer_printf(out, ",set_config('application_name','%s',true)", link->tag);
  if (s->target.read_only)
    buffer_printf(out, ",set_config('%stransaction_read_only','on',%s)",
                  link->pooled ? "" : "default_", is_local);
}

/* The TCP settings let the server notice a lost machine as soon as we do (url.c). */
static enum ff_rc configure(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  postgres_settings_sql(s, conn, &sql);
  buffer_append_c(&sql,
                  ";SET default_transaction_isolation='read committed';"
                  "SELECT set_config(name,ours::text,false) FROM (VALUES('tcp_user_timeout',30000),"
                  "('tcp_keepalives_idle',30),('tcp_keepalives_interval',10)) t(name,ours) "
                  "JOIN pg_settings USING(name) WHERE setting::int8 NOT BETWEEN 1 AND ours");
  enum ff_rc rc = postgres_query(s, conn, sql.ptr, NULL, "configure the connection", NULL, e);
  buffer_fini(&sql);
  return rc;
}

/* Pooled mode is correct on any connection, so a store never leaves it. Once the store is open, a session pool that is
 * sized for our connections may have none to spare for a thorough check. */
static enum ff_rc select_mode(struct postgres_store *s, PGconn *conn, const char *const *overrides,
                              struct ff_error *e) {
  struct postgres_link *link = postgres_link(conn);
  link->pooled = atomic_load(&s->pooled);
  if (!link->pooled) TRY(postgres_detect_pooler(s, conn, overrides, !s->base.traits.version[0], e));
  if (!link->pooled) return configure(s, conn, e);
  atomic_store(&s->pooled, true);
  return FF_OK;
}

enum ff_rc postgres_connect_with(struct postgres_store *s, const char *const *overrides,
                                 PGconn **out, struct ff_error *e) {
  PGconn *conn;
  *out = NULL;
  TRY(postgres_log_in(s, overrides, &conn, e));
  enum ff_rc rc = FF_OK;
  if (PQserverVersion(conn) < SERVER_MIN) {
    rc = error_set(e, FF_CODE_config,
                   "%s: PostgreSQL %s is not supported; upgrade the server to version 14 or later",
                   s->target.shown, PQparameterStatus(conn, "server_version"));
    error_context(e, "waits_for", "upgrade");
  }
  if (!rc) rc = postgres_identify(s, conn, FIRST_RESPONSE_MS, e);
  if (!rc) rc = select_mode(s, conn, overrides, e);
  if (rc) PQfinish(conn);
  else *out = conn;
  return rc;
}

enum ff_rc postgres_run(struct postgres_store *s, PGconn *conn, const char *sql, const char *doing,
                        PGresult **out, struct ff_error *e) {
  struct buffer all;
  buffer_init(&all);
  if (postgres_link(conn)->pooled && strncmp(sql, "BEGIN;", strlen("BEGIN;")) == 0) {
    buffer_append_c(&all, "BEGIN ISOLATION LEVEL READ COMMITTED;");
    postgres_settings_sql(s, conn, &all);
    sql += strlen("BEGIN");
  }
  buffer_append_c(&all, sql);
  PGresult *r = PQexec(conn, all.ptr);
  buffer_fini(&all);
  return postgres_check_result(s, conn, r, doing, out, e);
}

bool postgres_alive(PGconn *conn) {
  if (!conn || PQstatus(conn) != CONNECTION_OK) return false;
  struct pollfd ready = {PQsocket(conn), POLLIN, 0};
  /* Whatever the server said unasked is read: a farewell, and then the end of the stream. */
  for (int i = 0; i < 8 && os_poll(&ready, 1, 0) == 1; i++)
    if (!PQconsumeInput(conn)) return false;
  return PQstatus(conn) == CONNECTION_OK;
}
