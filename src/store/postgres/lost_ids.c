/*
 * Skips the event IDs that a failover has lost. log.c reports the loss to subscribers.
 */
#include "store/postgres/connection.h"

#include <stdlib.h>

#define SKIPPED_IDS_MAX 1000000 /* bounds the delay of a new connection */

/* setval would need another privilege, and could move the sequence back under concurrent writers.
 * One more ID is skipped, so that a cursor can leave the lost range before the next event. */
void postgres_skip_lost_event_ids(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  unsigned long long read_to = s->log_read_to;
  struct buffer sql;
  struct ff_error ignored;
  PGresult *row = NULL;
  if (!read_to || s->target.read_only) return;
  buffer_init(&sql);
  buffer_append_c(&sql, "SET LOCAL synchronous_commit=local;SELECT n,(SELECT count(nextval(");
  postgres_event_sequence(s->target.schema, &sql);
  buffer_printf(&sql, ")) FROM generate_series(n,%llu)) FROM coalesce(pg_sequence_last_value(",
                read_to);
  postgres_event_sequence(s->target.schema, &sql);
  buffer_printf(&sql, "),0) n WHERE %llu-n BETWEEN 1 AND %d", read_to, SKIPPED_IDS_MAX);
  enum ff_rc rc = postgres_query(s, c->conn, sql.ptr, NULL, "skip lost event IDs", &row, &ignored);
  if (!rc && PQntuples(row)) {
    uint64_t last = strtoull(PQgetvalue(row, 0, 0), NULL, 10);
    if (s->log_lost_to != read_to || last < s->log_lost_after) s->log_lost_after = last;
    s->log_lost_to = read_to;
  }
  PQclear(row);
  buffer_fini(&sql);
}
