/*
 * Detects a connection pooler in transaction or statement mode, before anything is set on the connection.
 *
 * Behind such a pooler our settings would stay on a server process that the application uses next, and our prepared
 * statements and locks would be lost. So every probe here is one statement that leaves nothing behind.
 */
#include "store/postgres/connection.h"

#define BACKEND_PID "SELECT pg_catalog.pg_backend_pid()"
/* Some proxies share a server process only until they see session state. They are as good as a session pooler. */
#define ASK_FOR_SESSION "PREPARE flowfabric_probe AS SELECT 1;DEALLOCATE flowfabric_probe;"

/* Which of two connections asks, in turn. A pool that rotates its server processes gives consecutive probes of one
 * connection different processes. A pool that reuses the last one gives both connections the same. */
static const uint8_t turns[] = {0, 0, 1, 0, 1, 1, 0, 0, 1, 0, 1, 1};

static enum ff_rc probe_backend(struct postgres_store *s, PGconn *conn, const char *sql,
                                int64_t *pid, struct ff_error *e) {
  PGresult *r;
  TRY(postgres_run(s, conn, sql, "check for a connection pooler", &r, e));
  if (!parse_i64(ff_text(PQgetvalue(r, 0, 0)), pid)) *pid = 0;
  PQclear(r);
  return FF_OK;
}

/* conns[1] may be NULL. */
static enum ff_rc detect_sharing(struct postgres_store *s, PGconn *const conns[2], bool *shared,
                                 struct ff_error *e) {
  int64_t first[2] = {-1, -2};
  for (size_t i = 0; i < 2 && conns[i]; i++)
    TRY(probe_backend(s, conns[i], ASK_FOR_SESSION BACKEND_PID, &first[i], e));
  *shared = first[0] == first[1];
  for (size_t i = 0; i < ARRAY_LEN(turns) && !*shared; i++) {
    int64_t pid;
    if (!conns[turns[i]]) continue;
    TRY(probe_backend(s, conns[turns[i]], BACKEND_PID, &pid, e));
    *shared = pid != first[turns[i]];
  }
  return FF_OK;
}

enum ff_rc postgres_reject_pooler(struct postgres_store *s, PGconn *conn,
                                  const char *const *keywords, const char *const *values,
                                  struct ff_error *e) {
  PGconn *conns[2] = {conn, NULL};
  bool shared = false, opening = !s->base.traits.version[0];
  int64_t pid;
  TRY(probe_backend(s, conn, BACKEND_PID, &pid, e));
  if (pid == PQbackendPID(conn)) return FF_OK; /* a pooler reports a process id of its own */
  /* Later, a session pool that is sized for our connections may have none to spare. */
  if (opening) TRY(postgres_log_in(s, keywords, values, &conns[1], e));
  enum ff_rc rc = detect_sharing(s, conns, &shared, e);
  PQfinish(conns[1]);
  if (rc || !shared) return rc;
  return error_set(e, opening ? FF_CODE_config : FF_CODE_transport,
                   "%s: connection poolers in transaction mode are not supported; use session mode "
                   "(PgBouncer: pool_mode=session) or connect directly to PostgreSQL",
                   s->target.shown);
}
