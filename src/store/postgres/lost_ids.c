/*
 * Skips the event IDs that a failover has lost. log.c reports the loss to subscribers.
 * Also skips the IDs in use after a copy that omitted the sequence, as logical replication does.
 */
#include "store/postgres/connection.h"
#include "store/postgres/event_pack.h"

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

/* The snapshot is older than the sequence's value, so concurrent writers can't cause a gap. */
static void append_ids(const char *schema, struct buffer *sql) {
  buffer_append_c(sql, "WITH ids AS MATERIALIZED (SELECT coalesce(pg_sequence_last_value(");
  postgres_event_sequence(schema, sql);
  buffer_append_c(sql, "),0) drawn,greatest(trimmed,(SELECT max(event_id) FROM ");
  postgres_table(sql, schema, "event", "");
  for (unsigned slot = 1; slot <= EVENT_PACK_SLOTS; slot++) {
    buffer_printf(sql, "),(SELECT max(id_%u) FROM ", slot);
    postgres_table(sql, schema, EVENT_PACK_TABLE, "");
  }
  buffer_append_c(sql, ")) highest FROM ");
  postgres_table(sql, schema, "event_mark", "");
  buffer_append_c(sql, " LIMIT 1) ");
}

void postgres_sequence_is_behind_sql(const char *schema, struct buffer *sql) {
  append_ids(schema, sql);
  buffer_append_c(sql, "SELECT FROM ids WHERE highest>drawn");
}

/* Returns the highest stored ID if the sequence is behind it, and the number of IDs that it has skipped. */
static void skip_stored_sql(const char *schema, struct buffer *sql) {
  append_ids(schema, sql);
  buffer_append_c(sql, "SELECT highest,(SELECT count(nextval(");
  postgres_event_sequence(schema, sql);
  buffer_printf(sql,
                ")) FROM generate_series(drawn+1,highest) WHERE highest-drawn<=%d) "
                "FROM ids WHERE highest>drawn",
                SKIPPED_IDS_MAX);
}

enum ff_rc postgres_skip_stored_event_ids(struct postgres_session *c, struct ff_error *e) {
  struct postgres_store *s = c->store;
  struct buffer sql;
  PGresult *row = NULL;
  buffer_init(&sql);
  skip_stored_sql(s->target.schema, &sql);
  enum ff_rc rc = postgres_query(s, c->conn, sql.ptr, NULL, "check the event IDs", &row, e);
  if (!rc && PQntuples(row) && strcmp(PQgetvalue(row, 0, 1), "0") == 0) {
    buffer_clear(&sql);
    postgres_event_sequence(s->target.schema, &sql);
    rc = error_set(e, FF_CODE_unavailable,
                   "the sequence event_id is behind the stored history, as after logical "
                   "replication; run SELECT setval(%s,%s)",
                   sql.ptr, PQgetvalue(row, 0, 0));
  } else if (PQtransactionStatus(c->conn) == PQTRANS_IDLE) {
    rc = FF_OK; /* a missing privilege, for example, fails only the writes that need it */
  }
  PQclear(row);
  buffer_fini(&sql);
  return rc;
}
