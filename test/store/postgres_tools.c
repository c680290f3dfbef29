/*
 * The server of the PostgreSQL tests: see postgres_tools.h.
 */
#include "test/store/postgres_tools.h"

#include "test/store/faults.h"

#include <libpq-fe.h>
#include <stdlib.h>

char answer[256];

void sql(const char *format, ...) {
  char text[2048];
  va_list args;
  va_start(args, format);
  vsnprintf(text, sizeof text, format, args);
  va_end(args);
  /* The time-outs that a test sets for the database are meant for the engine. */
  const char *keys[] = {"dbname", "options", NULL};
  const char *values[] = {server.url, "-c statement_timeout=0 -c idle_session_timeout=0", NULL};
  PGconn *conn = PQconnectdbParams(keys, values, 1);
  PGresult *r = PQexec(conn, text);
  if (PQresultStatus(r) != PGRES_COMMAND_OK && PQresultStatus(r) != PGRES_TUPLES_OK)
    fail_msg("%s: %s", text, PQerrorMessage(conn));
  answer[0] = '\0';
  if (PQntuples(r)) snprintf(answer, sizeof answer, "%s", PQgetvalue(r, 0, 0));
  PQclear(r);
  PQfinish(conn);
}

int server_begin(void **state) {
  (void)state;
  setenv("FF_DEV_MODE", "1", 1); /* the test server runs without fsync */
  if (server_start(&server, SERVER_POSTGRES)) return 0;
  fprintf(stderr, "%s\n", server.reason);
  return 1;
}

int server_end(void **state) {
  (void)state;
  server_stop(&server);
  arena_fini(&arena);
  return 0;
}
