/*
 * Detects a connection pooler in transaction mode, before anything is set on the connection.
 *
 * Behind such a pooler our settings would stay on a server process that the application uses next, and our prepared
 * statements and locks would be lost. So no probe here leaves anything behind, and pipe.c sets up each transaction.
 */
#include "store/postgres/connection.h"

#define BACKEND_PID "SELECT pg_catalog.pg_backend_pid()"
/* Some proxies share a server process only until they see session state. They are as good as a session pooler. */
#define ASK_FOR_SESSION "PREPARE flowfabric_probe AS SELECT 1;DEALLOCATE flowfabric_probe"

/* Which of two connections asks, in turn. A pool that rotates its server processes gives consecutive probes of one
 * connection different processes. A pool that reuses the last one gives both connections the same. */
static const uint8_t turns[] = {0, 0, 1, 0, 1, 1, 0, 0, 1, 0, 1, 1};

static enum ff_rc probe_backend(struct postgres_store *s, PGconn *conn, int64_t *pid,
                                struct ff_error *e) {
  PGresult *r;
  TRY(postgres_query(s, conn, BACKEND_PID, NULL, "check for a connection pooler", &r, e));
  if (!parse_i64(ff_text(PQgetvalue(r, 0, 0)), pid)) *pid = 0;
  PQclear(r);
  return FF_OK;
}

/* conns[1] may be NULL. */
static enum ff_rc detect_sharing(struct postgres_store *s, PGconn *const conns[2], bool *shared,
                                 struct ff_error *e) {
  int64_t first[2] = {-1, -2};
  for (size_t i = 0; i < 2 && conns[i]; i++) {
    PQclear(postgres_exec(conns[i], ASK_FOR_SESSION, NULL, /* a pooler may reject it */
                          s->target.statement_timeout_ms + POSTGRES_BRIEF_MS));
    TRY(probe_backend(s, conns[i], &first[i], e));
  }
  postgres_link(conns[0])->pid = first[0];
  *shared = first[0] == first[1];
  for (size_t i = 0; i < ARRAY_LEN(turns) && !*shared; i++) {
    int64_t pid;
    if (!conns[turns[i]]) continue;
    TRY(probe_backend(s, conns[turns[i]], &pid, e));
    *shared = pid != first[turns[i]];
  }
  return FF_OK;
}

static enum ff_rc require_transactions(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  PGresult *r =
      postgres_exec(conn, "BEGIN", NULL, s->target.statement_timeout_ms + POSTGRES_BRIEF_MS);
  bool is_rejected = strstr(PQresultErrorMessage(r), "statement pooling") != NULL;
  enum ff_rc rc = postgres_check_result(s, conn, r, "connect", NULL, e);
  if (!is_rejected) return rc ? rc : postgres_query(s, conn, "ROLLBACK", NULL, "connect", NULL, e);
  return error_set(e, FF_CODE_config,
                   "%s: connection poolers in statement mode are not supported; set "
                   "pool_mode=transaction in the pooler, or connect directly to PostgreSQL",
                   s->target.shown);
}

enum ff_rc postgres_detect_pooler(struct postgres_store *s, PGconn *conn,
                                  const char *const *overrides, bool thorough, struct ff_error *e) {
  struct postgres_link *link = postgres_link(conn);
  PGconn *conns[2] = {conn, NULL};
  if (link->pid == PQbackendPID(conn)) return FF_OK; /* a pooler reports a process id of its own */
  if (thorough) TRY(postgres_log_in(s, overrides, &conns[1], e));
  enum ff_rc rc = detect_sharing(s, conns, &link->pooled, e);
  PQfinish(conns[1]);
  return !rc && link->pooled && thorough ? require_transactions(s, conn, e) : rc;
}
