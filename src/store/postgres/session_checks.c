/*
 * The checks that a session makes on each new connection.
 *
 * They usually all pass, so they are first sent together, in one round trip. If the schema has changed or the engine is
 * locked out, they are repeated one at a time, which also finds the precise error.
 */
#include "store/postgres/connection.h"

/* The statements that are sent together. Each has its own snapshot, so the marks are read after the lock is taken. */
enum { ENTRY, MARKS, TYPES, EVENT_IDS, CHECKS };

/* A move cannot see an engine that has no connection. It checks for engines after it has written its marks. */
static bool must_check_marks(const struct postgres_session *c) {
  return !c->store->visitor && (c->writer || c->store->running);
}

static enum ff_rc check_one_at_a_time(struct postgres_session *c, struct ff_error *e) {
  TRY(postgres_schema_check(c->store, c->conn, e));
  if (c->writer) TRY(postgres_enter(c->store, c->conn, e));
  if (must_check_marks(c)) TRY(postgres_check_marks(c->store, c->conn, e));
  if (c->writer) TRY(postgres_types_load(c, e));
  return c->writer && !c->store->visitor ? postgres_skip_stored_event_ids(c, e) : FF_OK;
}

/* ENTRY returns true if the schema is the accepted one, and the engine's locks were then taken. */
static void append_checks(const struct postgres_session *c, struct buffer *sql) {
  const struct postgres_store *s = c->store;
  buffer_printf(sql,
                "SELECT CASE WHEN generation=%lld AND " POSTGRES_SCHEMA_IDENTITY "='%lld' THEN ",
                (long long)atomic_load(&s->accepted_format),
                (long long)atomic_load(&s->accepted_fingerprint));
  if (c->writer) postgres_enter_sql(s, false, sql);
  else buffer_append_c(sql, "true");
  buffer_append_c(sql, " END FROM ");
  postgres_table(sql, s->target.schema, "meta", "");
  if (!must_check_marks(c)) return;
  buffer_append_c(sql, ";SELECT");
  postgres_marks_sql(s, sql);
  if (!c->writer) return;
  buffer_append_char(sql, ';');
  postgres_types_sql(s, sql);
  buffer_append_char(sql, ';');
  postgres_sequence_is_behind_sql(s->target.schema, sql);
}

static bool has_entered(const struct postgres_session *c, PGresult *const results[CHECKS]) {
  if (PQntuples(results[ENTRY]) != 1 || *PQgetvalue(results[ENTRY], 0, 0) != 't') return false;
  if (must_check_marks(c) && (!results[MARKS] || PQntuples(results[MARKS]))) return false;
  return !c->writer || results[TYPES];
}

/* As in postgres_skip_stored_event_ids, a failed check of the event IDs fails only the writes that need them. */
static enum ff_rc finish_entry(struct postgres_session *c, PGresult *const results[CHECKS],
                               struct ff_error *e) {
  if (!c->writer) return FF_OK;
  atomic_store(&c->store->running, true);
  TRY(postgres_types_parse(c, results[TYPES], e));
  return PQntuples(results[EVENT_IDS]) ? postgres_skip_stored_event_ids(c, e) : FF_OK;
}

static enum ff_rc check_together(struct postgres_session *c, struct ff_error *e) {
  PGresult *results[CHECKS] = {NULL};
  struct buffer sql;
  enum ff_rc rc;
  buffer_init(&sql);
  append_checks(c, &sql);
  PGresult *failure = postgres_query_all(c->store, c->conn, sql.ptr, results, CHECKS);
  bool is_connected = PQtransactionStatus(c->conn) == PQTRANS_IDLE;
  bool has_timed_out = postgres_state_is(failure, "57014") || postgres_state_is(failure, "55P03");
  if (is_connected && has_entered(c, results)) rc = finish_entry(c, results, e);
  else if (is_connected && !has_timed_out) rc = check_one_at_a_time(c, e);
  else rc = postgres_error(c->store, c->conn, failure, "read the schema", e);
  for (size_t i = 0; i < CHECKS; i++) PQclear(results[i]);
  PQclear(failure);
  buffer_fini(&sql);
  return rc;
}

/* Behind a pooler, the default isolation level may give all statements of a transaction one snapshot. */
enum ff_rc postgres_check_session(struct postgres_session *c, struct ff_error *e) {
  struct postgres_link *link = postgres_link(c->conn);
  bool is_usual = atomic_load(&c->store->meta_oid) && !link->pooled && !c->store->visitor;
  TRY(is_usual ? check_together(c, e) : check_one_at_a_time(c, e));
  link->is_writer = c->writer;
  return FF_OK;
}
