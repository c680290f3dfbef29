/*
 * Connections: errors, choosing the primary, checking the schema, and finding other engines.
 */
#ifndef STORE_POSTGRES_CONNECTION_H
#define STORE_POSTGRES_CONNECTION_H

#include "store/postgres/state.h"

#define POSTGRES_BRIEF_MS 5000 /* the deadline for a statement that does no real work */
#define POSTGRES_STARTED_US "(extract(epoch FROM pg_postmaster_start_time())*1000000)::int8"
#define POSTGRES_NOW_MS "(extract(epoch FROM now())*1000)::int8"
/* Neon turns fsync off, because a commit waits until its storage service has synced the WAL. */
#define POSTGRES_IS_NEON "coalesce(current_setting('neon.timeline_id',true),'')<>''"
/* Returns two rows if the schema $1 has our table meta, or one before format 4. */
#define POSTGRES_META_COLUMNS                                                                    \
  "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace JOIN pg_attribute a ON " \
  "a.attrelid=c.oid WHERE n.nspname=$1 AND c.relname='meta' AND "                                \
  "a.attname IN ('fingerprint','oldest')"
#define POSTGRES_TORN_PAGES "full_page_writes=off"

/* ---- link.c ---- */
void postgres_link_attach(PGconn *conn);
/* NULL unless the connection has logged in. */
struct postgres_link *postgres_link(const PGconn *conn);

/* ---- error.c ---- */
bool postgres_state_is(const PGresult *r, const char *sqlstate);
/* The typed error of a failed result, or of the connection when r is NULL. */
enum ff_rc postgres_error(const struct postgres_store *s, const PGconn *conn, const PGresult *r,
                          const char *doing, struct ff_error *e);
enum store_failure postgres_classify(const struct ff_error *e);
/* Whether the message of a failed connection contains a response from the server. */
bool postgres_server_said(const char *message);
/* Whether the error is a lost race: a changed version, a duplicate key or a deadlock. */
bool postgres_is_conflict(const PGresult *r);

/* ---- query.c ---- */
/* Waits for the socket and reads what has arrived. Returns 1, or 0 on a timeout, or -1 if the connection is lost. */
int postgres_poll(PGconn *conn, bool writing, int64_t timeout_ms);
/* Like PQexecParams, but closes the connection on a timeout. `params` is NULL or ends with NULL. */
PGresult *postgres_exec(PGconn *conn, const char *sql, const char *const *params,
                        int64_t timeout_ms);
/* The second half of postgres_exec. `sent` is what the PQsend function returned. */
PGresult *postgres_await_result(PGconn *conn, bool sent, int64_t timeout_ms);
/* Moves a successful result to *out, or frees it and returns its error. `out` may be NULL. */
enum ff_rc postgres_check_result(struct postgres_store *s, PGconn *conn, PGresult *r,
                                 const char *doing, PGresult **out, struct ff_error *e) MUST_USE;
/* Combines the two, with the URL's statement timeout. */
enum ff_rc postgres_query(struct postgres_store *s, PGconn *conn, const char *sql,
                          const char *const *params, const char *doing, PGresult **out,
                          struct ff_error *e) MUST_USE;
/* Sends several SELECT statements together. Sets the results of those that succeed, and returns the first error. If the
 * connection is lost, there may be neither. */
PGresult *postgres_query_all(struct postgres_store *s, PGconn *conn, const char *sql,
                             PGresult **results, size_t count);

/* ---- login.c, connect.c ---- */
/* A connection on which nothing has been sent yet; *out is NULL on errors. `overrides` replaces parameters of the URL.
 * It is NULL, or pairs of a keyword and a value that end with NULL. */
enum ff_rc postgres_log_in(struct postgres_store *s, const char *const *overrides, PGconn **out,
                           struct ff_error *e) MUST_USE;
/* Records in the connection's link which server and backend it has reached. */
enum ff_rc postgres_identify(struct postgres_store *s, PGconn *conn, int64_t timeout_ms,
                             struct ff_error *e) MUST_USE;
/* A fully configured connection to whichever primary responds. *out is NULL on errors. */
enum ff_rc postgres_connect_with(struct postgres_store *s, const char *const *overrides,
                                 PGconn **out, struct ff_error *e) MUST_USE;
/* Appends a SELECT that applies our settings to the session or, if it is pooled, to the transaction. */
void postgres_settings_sql(const struct postgres_store *s, const PGconn *conn, struct buffer *out);
/* Runs statements without a deadline, for schema changes. They must leave no session state on a pooled connection,
 * where our settings apply only to a transaction that `sql` opens with "BEGIN;". */
enum ff_rc postgres_run(struct postgres_store *s, PGconn *conn, const char *sql, const char *doing,
                        PGresult **out, struct ff_error *e) MUST_USE;
/* Whether the connection appears to be open. Sends nothing. */
bool postgres_alive(PGconn *conn);

/* ---- primary.c ---- */
/* Connects to the newest primary. Rejects a primary that a failover has replaced. */
enum ff_rc postgres_connect(struct postgres_store *s, PGconn **out, struct ff_error *e) MUST_USE;
/* Makes the store replace `conn` and all connections of the same age before their next use. */
void postgres_retire_connections(struct postgres_store *s, const PGconn *conn);
/* Whether that has happened, or a newer primary was found, since the connection was opened. */
bool postgres_is_retired(const struct postgres_store *s, const PGconn *conn);
/* The same for the connection of a session. */
bool postgres_is_left(const struct postgres_session *c);
/* Records each writer's last commit, and checks after a reconnect that those commits still exist. */
void postgres_wrote(struct postgres_session *c, const struct store_group *g);
void postgres_writes_no_more(struct postgres_session *c);
void postgres_check_lost_writes(struct postgres_session *c);

/* ---- lost_ids.c ---- */
/* Keeps new events from reusing lost IDs that this engine's subscribers have already passed. */
void postgres_skip_lost_event_ids(struct postgres_session *c);
/* Advances the sequence past the stored events. If it is too far behind, fails with the SQL that does so. */
enum ff_rc postgres_skip_stored_event_ids(struct postgres_session *c, struct ff_error *e) MUST_USE;
/* Appends a query that returns a row if that is necessary. */
void postgres_sequence_is_behind_sql(const char *schema, struct buffer *out);

/* ---- server.c ---- */
/* Checks the server's version, encoding and durability, and fills in the traits. */
enum ff_rc postgres_check_server(struct postgres_store *s, PGconn *conn,
                                 struct ff_error *e) MUST_USE;
/* Fails, and sets is_unsafe, if the server of a new connection can lose commits. It sends nothing. */
enum ff_rc postgres_recheck_durability(struct postgres_store *s, const PGconn *conn,
                                       struct ff_error *e) MUST_USE;
enum ff_rc postgres_commit_wait(struct store *store, const char **reason, struct ff_error *e);
enum ff_rc postgres_room(struct store *store, struct store_use *out, struct ff_error *e);

/* ---- presence.c: which engines are connected ---- */
/* Announces this engine as a writer, for as long as the connection lasts. */
enum ff_rc postgres_enter(struct postgres_store *s, PGconn *conn, struct ff_error *e) MUST_USE;
/* Appends a condition that does so, for one transaction if `pooled`. It is false while the store is being copied. */
void postgres_enter_sql(const struct postgres_store *s, bool pooled, struct buffer *out);
/* Counts the engine's writer sessions. The last one to close deletes the engine's row; `conn` may be NULL. */
void postgres_presence_open(struct postgres_store *s);
void postgres_presence_close(struct postgres_store *s, PGconn *conn);
/* Keeps the row of a pooled engine from expiring. Call it at least every POSTGRES_BRIEF_MS. */
void postgres_presence_renew(struct postgres_store *s, PGconn *conn);
/* Lets engines in again after postgres_others. */
void postgres_guard_close(struct postgres_store *s);
/* Appends the FROM and WHERE clauses that find the marks of a move. */
void postgres_marks_sql(const struct postgres_store *s, struct buffer *out);
/* Fails if the store has moved or is part of an unfinished copy (mark.h). */
enum ff_rc postgres_check_marks(struct postgres_store *s, PGconn *conn,
                                struct ff_error *e) MUST_USE;
enum ff_rc postgres_others(struct store *store, bool *any, struct ff_error *e);
enum ff_rc postgres_programs(struct store *, void (*each)(void *user, const struct ff_program *),
                             void *user, struct ff_error *);

/* ---- submit.c ---- */
/* Returns a row if the schema $1 has an older revision of the SQL function `submit`. */
extern const char postgres_outdated_submit_sql[];
/* Replaces an older revision of the SQL function `submit`; true if it did. Outside a transaction. */
bool postgres_submit_upgrade(struct postgres_store *s, PGconn *conn);

/* ---- pooler.c ---- */
/* Sets `pooled` in the link of an identified connection. Changes nothing in its backend. A `thorough` check opens a
 * second connection, without which an idle pool can be missed. */
enum ff_rc postgres_detect_pooler(struct postgres_store *s, PGconn *conn,
                                  const char *const *overrides, bool thorough,
                                  struct ff_error *e) MUST_USE;

/* ---- schema.c ---- */
/* Fails if this program can't use the stored schema as it is. */
enum ff_rc postgres_schema_check(struct postgres_store *s, PGconn *conn,
                                 struct ff_error *e) MUST_USE;
/* The same, from the format and fingerprint that a transaction has read, which are usually unchanged. */
enum ff_rc postgres_schema_compare(struct postgres_store *s, PGconn *conn, int64_t format,
                                   uint64_t fingerprint, struct ff_error *e) MUST_USE;
/* Reads the OIDs of the composite types of the accepted schema. The other two functions are its steps. */
enum ff_rc postgres_types_load(struct postgres_session *c, struct ff_error *e) MUST_USE;
void postgres_types_sql(const struct postgres_store *s, struct buffer *out);
enum ff_rc postgres_types_parse(struct postgres_session *c, const PGresult *rows,
                                struct ff_error *e) MUST_USE;

/* ---- session_checks.c ---- */
/* Checks the schema and the marks on a session's new connection. A writer also announces its engine, loads the types
 * and checks the event IDs. */
enum ff_rc postgres_check_session(struct postgres_session *c, struct ff_error *e) MUST_USE;

/* ---- migrate_ddl.c and migrate.c ---- */
uint64_t postgres_schema_fingerprint(const char *schema);
enum ff_rc postgres_schema_migrate(struct postgres_store *s, PGconn *conn, bool *applied,
                                   struct ff_error *e) MUST_USE;
enum ff_rc postgres_raise(struct store *, int format, bool *applied, struct ff_error *e) MUST_USE;

#endif
