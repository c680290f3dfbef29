/*
 * Connections: errors, the newest primary, the schema that is stored there, and who else is at work.
 */
#ifndef STORE_POSTGRES_CONNECTION_H
#define STORE_POSTGRES_CONNECTION_H

#include "store/postgres/state.h"

/* ---- error.c ---- */
bool postgres_state_is(const PGresult *r, const char *sqlstate);
/* The typed error of a failed result, or of the connection when r is NULL. */
enum ff_rc postgres_error(const struct postgres_store *s, const PGconn *conn, const PGresult *r,
                          const char *doing, struct ff_error *e);
enum store_failure postgres_classify(const struct ff_error *e);
/* Does the message of a connection that failed hold an answer of the server's? */
bool postgres_server_said(const char *message);
/* A race was lost, not a fault: a version that moved, a key that exists, a deadlock. */
bool postgres_is_conflict(const PGresult *r);

/* ---- login.c, connect.c ---- */
/* A connection on which nothing has been sent yet; *out is NULL on errors. */
enum ff_rc postgres_log_in(struct postgres_store *s, const char *const *keywords,
                           const char *const *values, PGconn **out, struct ff_error *e) MUST_USE;
/* A connection with every setting made, whichever primary answers; *out is NULL on errors. */
enum ff_rc postgres_connect_with(struct postgres_store *s, const char *const *keywords,
                                 const char *const *values, PGconn **out,
                                 struct ff_error *e) MUST_USE;
/* One statement, its text answered or an error; simple protocol, outside pipelines. */
enum ff_rc postgres_run(struct postgres_store *s, PGconn *conn, const char *sql, const char *doing,
                        PGresult **out, struct ff_error *e) MUST_USE;
/* Is the connection still there, as far as can be told without sending? */
bool postgres_alive(PGconn *conn);

/* ---- primary.c ---- */
/* A connection to the newest primary; none to one that a fail-over has left behind. */
enum ff_rc postgres_connect(struct postgres_store *s, PGconn **out, struct ff_error *e) MUST_USE;
/* Of the server behind a connection; 0 = it is a standby, or does not say. */
uint32_t postgres_timeline(PGconn *conn);
/* Remembers the highest timeline, and refuses older ones. */
enum ff_rc postgres_settle(struct postgres_store *s, uint32_t timeline,
                           struct ff_error *e) MUST_USE;
/* Has a newer primary been found since the session connected? */
bool postgres_is_left(const struct postgres_session *c);
/* After a commit; and once a session is connected again: are the last commits of all still there? */
void postgres_wrote(struct postgres_session *c, const struct store_group *g);
void postgres_writes_no_more(struct postgres_session *c);
void postgres_look_for_losses(struct postgres_session *c);

/* ---- server.c ---- */
/* What the server is and promises: version, encoding, durability. Fills the traits. */
enum ff_rc postgres_look(struct postgres_store *s, PGconn *conn, struct ff_error *e) MUST_USE;
enum ff_rc postgres_room(struct store *store, struct store_use *out, struct ff_error *e);

/* ---- presence.c: who is at work here ---- */
/* Tells others that an engine writes here, as long as the connection lasts. */
enum ff_rc postgres_enter(struct postgres_store *s, PGconn *conn, struct ff_error *e) MUST_USE;
/* Fails if the store has moved or is part of an unfinished copy (mark.h). */
enum ff_rc postgres_check_marks(struct postgres_store *s, PGconn *conn,
                                struct ff_error *e) MUST_USE;
enum ff_rc postgres_others(struct store *store, bool *any, struct ff_error *e);
enum ff_rc postgres_programs(struct store *, void (*each)(void *user, const struct ff_program *),
                             void *user, struct ff_error *);

/* ---- submit.c ---- */
/* Replaces an older revision of the SQL function `submit`; true if it did. Outside a transaction. */
bool postgres_submit_upgrade(struct postgres_store *s, PGconn *conn);

/* ---- pooler.c ---- */
/* Rejects a connection whose server process is shared with other clients. Changes nothing in that process. */
enum ff_rc postgres_reject_pooler(struct postgres_store *s, PGconn *conn,
                                  const char *const *keywords, const char *const *values,
                                  struct ff_error *e) MUST_USE;

/* ---- schema.c ---- */
uint64_t postgres_schema_fingerprint(const char *schema);
enum ff_rc postgres_schema_migrate(struct postgres_store *s, PGconn *conn, bool *applied,
                                   struct ff_error *e) MUST_USE;
/* Refuses to go on where this program cannot work on the stored schema as it is. */
enum ff_rc postgres_schema_check(struct postgres_store *s, PGconn *conn,
                                 struct ff_error *e) MUST_USE;
/* The same, by what a transaction has read of it: usually that has not changed. */
enum ff_rc postgres_schema_compare(struct postgres_store *s, PGconn *conn, int64_t format,
                                   uint64_t fingerprint, struct ff_error *e) MUST_USE;
enum ff_rc postgres_types_load(struct postgres_session *c, struct ff_error *e) MUST_USE;

#endif
