/*
 * Single statements with a deadline. libpq's own calls wait forever on a connection that has gone silent.
 */
#include "store/postgres/connection.h"

#include "base/os/socket.h"

#include <errno.h>

int postgres_poll(PGconn *conn, bool writing, int64_t timeout_ms) {
  struct pollfd ready = {PQsocket(conn), (short)(POLLIN | (writing ? POLLOUT : 0)), 0};
  int64_t deadline_ms = clock_monotonic_us() / 1000 + timeout_ms;
  int count;
  if (PQsocket(conn) < 0) return -1;
  do {
    int64_t left_ms = deadline_ms - clock_monotonic_us() / 1000;
    count = os_poll(&ready, 1, left_ms > 0 ? (int)left_ms : 0);
  } while (count < 0 && errno == EINTR);
  if (count <= 0) return count;
  return ready.revents == POLLOUT || PQconsumeInput(conn) ? 1 : -1;
}

/* Moves up to `count` successful results to `first`, and returns the last of the others. */
static PGresult *await_results(PGconn *conn, bool sent, int64_t timeout_ms, PGresult **first,
                               size_t count) {
  PGresult *last = NULL;
  for (int ready = sent; ready > 0;) {
    while (!PQisBusy(conn)) {
      PGresult *next = PQgetResult(conn);
      if (!next) return last;
      PQclear(last);
      last = next;
      if (!count || PQresultStatus(next) != PGRES_TUPLES_OK) continue;
      *first++ = next;
      count--;
      last = NULL;
    }
    ready = postgres_poll(conn, PQflush(conn) == 1, timeout_ms);
    if (ready) continue;
    postgres_link(conn)->timed_out = true;
    os_shutdown(PQsocket(conn), SHUT_RDWR);
    (void)PQconsumeInput(conn); /* libpq now regards the connection as lost */
  }
  if (postgres_state_is(last, "")) return last; /* why the server closed the connection */
  PQclear(last);
  return NULL;
}

PGresult *postgres_await_result(PGconn *conn, bool sent, int64_t timeout_ms) {
  return await_results(conn, sent, timeout_ms, NULL, 0);
}

PGresult *postgres_query_all(struct postgres_store *s, PGconn *conn, const char *sql,
                             PGresult **results, size_t count) {
  int64_t timeout_ms = s->target.statement_timeout_ms + POSTGRES_BRIEF_MS;
  return await_results(conn, PQsendQuery(conn, sql), timeout_ms, results, count);
}

PGresult *postgres_exec(PGconn *conn, const char *sql, const char *const *params,
                        int64_t timeout_ms) {
  int count = 0;
  while (params && params[count]) count++;
  bool sent = count ? PQsendQueryParams(conn, sql, count, NULL, params, NULL, NULL, 0)
                    : PQsendQuery(conn, sql);
  return postgres_await_result(conn, sent, timeout_ms);
}

enum ff_rc postgres_check_result(struct postgres_store *s, PGconn *conn, PGresult *r,
                                 const char *doing, PGresult **out, struct ff_error *e) {
  ExecStatusType status = PQresultStatus(r);
  enum ff_rc rc = FF_OK;
  if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
    rc = postgres_error(s, conn, r, doing, e);
  if (out) *out = rc ? NULL : r;
  if (rc || !out) PQclear(r);
  return rc;
}

enum ff_rc postgres_query(struct postgres_store *s, PGconn *conn, const char *sql,
                          const char *const *params, const char *doing, PGresult **out,
                          struct ff_error *e) {
  int64_t timeout_ms = s->target.statement_timeout_ms + POSTGRES_BRIEF_MS;
  return postgres_check_result(s, conn, postgres_exec(conn, sql, params, timeout_ms), doing, out,
                               e);
}
