/*
 * Connections, made with every setting the store rests on.
 *
 * Plans are pinned: rows are found by the index that was declared for it, whatever the statistics
 * say about dead rows.
 */
#include "store/postgres/connection.h"

#include <poll.h>

#define SERVER_MIN 140000

/* What operators set for the server, the database or the role holds: of two time-outs the shorter one, and a
 * default_transaction_read_only=on. A machine that is gone without a word is noticed as soon there as here
 * (url.c). */
static enum ff_rc configure(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  buffer_printf(&sql,
                "SET search_path=pg_catalog;"
                "SET plan_cache_mode=force_generic_plan;SET jit=off;SET enable_seqscan=off;"
                "SET enable_hashjoin=off;SET enable_mergejoin=off;SET enable_bitmapscan=off;"
                "SET enable_sort=off;SET enable_memoize=off;SET max_parallel_workers_per_gather=0;"
                "SET default_transaction_isolation='read committed';%s"
                "SELECT set_config(name,ours::text,false) FROM (VALUES('statement_timeout',%lld),"
                "('idle_in_transaction_session_timeout',%lld),('tcp_user_timeout',30000),"
                "('tcp_keepalives_idle',30),('tcp_keepalives_interval',10)) t(name,ours) "
                "JOIN pg_settings USING(name) WHERE setting::int8 NOT BETWEEN 1 AND ours",
                s->target.read_only ? "SET default_transaction_read_only=on;" : "",
                (long long)s->target.statement_timeout_ms, (long long)s->target.idle_timeout_ms);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "configure the connection", NULL, e);
  buffer_fini(&sql);
  return rc;
}

enum ff_rc postgres_connect_with(struct postgres_store *s, const char *const *keywords,
                                 const char *const *values, PGconn **out, struct ff_error *e) {
  PGconn *conn;
  *out = NULL;
  TRY(postgres_log_in(s, keywords, values, &conn, e));
  enum ff_rc rc = FF_OK;
  if (PQserverVersion(conn) < SERVER_MIN) {
    rc = error_set(e, FF_CODE_config,
                   "%s: PostgreSQL %s is not supported; upgrade the server to version 14 or later",
                   s->target.shown, PQparameterStatus(conn, "server_version"));
    error_context(e, "waits_for", "upgrade");
  }
  if (!rc) rc = postgres_reject_pooler(s, conn, keywords, values, e);
  if (!rc) rc = configure(s, conn, e);
  if (!rc && PQsetnonblocking(conn, 1) != 0) rc = postgres_error(s, conn, NULL, "connect", e);
  if (rc) PQfinish(conn);
  else *out = conn;
  return rc;
}

/* ---- what the server promises ---- */

/* ---- who is here: engines share an advisory lock, who wants none here takes it alone ---- */

/* ---- sessions ---- */

bool postgres_alive(PGconn *conn) {
  if (!conn || PQstatus(conn) != CONNECTION_OK) return false;
  struct pollfd ready = {PQsocket(conn), POLLIN, 0};
  /* Whatever the server said unasked is read: a farewell, and then the end of the stream. */
  for (int i = 0; i < 8 && poll(&ready, 1, 0) == 1; i++)
    if (!PQconsumeInput(conn)) return false;
  return PQstatus(conn) == CONNECTION_OK;
}
