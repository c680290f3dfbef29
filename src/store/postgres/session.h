/*
 * A session encodes rows as parameters and sends its statements as one pipeline. It reconnects if its connection is
 * lost.
 */
#ifndef STORE_POSTGRES_SESSION_H
#define STORE_POSTGRES_SESSION_H

#include "store/postgres/connection.h"

/* ---- row.c: the binary protocol ---- */
enum {
  OID_BYTEA = 17,
  OID_INT8 = 20,
  OID_INT2 = 21,
  OID_INT4 = 23,
  OID_TEXT = 25,
  OID_UUID = 2950
};
struct postgres_param {
  const void *data;
  size_t len;
};
void postgres_put_i32(struct buffer *b, int32_t n);
void postgres_put_i64(struct buffer *b, int64_t n);
int64_t postgres_get_i64(const char *at);
/* A length word and the value. */
void postgres_put_i64_element(struct buffer *b, int64_t n);
void postgres_put_field(struct buffer *b, const struct field *f, const void *record);
/* The same for a value that is to be stored. */
void postgres_put_column(struct buffer *b, const struct field *f, const void *record,
                         bool is_compact);
void postgres_put_cold(struct postgres_session *c, struct buffer *b, enum record_kind kind,
                       const void *record);
/* The value alone, as a statement's parameter; data is NULL for NULL. */
struct postgres_param postgres_param_of(struct buffer *b, const struct field *f,
                                        const void *record);
/* Unlike postgres_param_of, these parameters remain valid until the session's scratch arena is reset. */
struct postgres_param postgres_param_copy(struct postgres_session *c, const void *data, size_t len);
struct postgres_param postgres_param_i64(struct postgres_session *c, int64_t n);
/* The head of an array of `count` elements. */
void postgres_put_array(struct buffer *b, Oid element, uint32_t count);
/* One element of an array of rows of that shape. */
void postgres_put_row(struct postgres_session *c, struct buffer *b, enum record_kind kind,
                      enum postgres_shape_id shape, const void *record, uint64_t base_version);
/* Row `row` of a result whose columns from `column` on are the kind's (postgres_columns), or those of
 * postgres_fresh_columns. */
enum ff_rc postgres_row_load(const PGresult *r, int row, int column, enum record_kind kind,
                             bool fresh, struct arena *arena, const void **record,
                             struct ff_error *e) MUST_USE;
Oid postgres_type_oid(const struct field *f);

/* ---- silence.c ---- */
/* Waits until the connection makes progress; false if it is lost. While the server is working, the statement timeout
 * restarts up to *extensions times. */
bool postgres_await(struct postgres_session *c, bool writing, uint32_t *extensions);

/* ---- pipe.c ---- */
void postgres_pipe_begin(struct postgres_session *c);
/* Queues a statement, preparing it first if necessary, and returns its entry. */
uint32_t postgres_pipe_add(struct postgres_session *c, unsigned statement,
                           const struct postgres_param *params, int param_count);
/* Returns the number of the statement that these bytes identify, or 0 if its family has no free slot. */
unsigned postgres_variant_number(struct postgres_session *c, enum postgres_family family,
                                 const void *identity, size_t size);
/* Queues that statement. `sql` is ignored if c->prepared[statement] is set. */
uint32_t postgres_pipe_add_variant(struct postgres_session *c, unsigned statement, const char *sql,
                                   const struct postgres_param *params, int param_count);
/* Queues SQL that is built at run time. Without a pooler, a session prepares its first few distinct statements. */
uint32_t postgres_pipe_add_text(struct postgres_session *c, const char *sql,
                                const struct postgres_param *params, int param_count);
/* Sends the pipeline and collects the results. If it returns false, check pipe.failed and pipe.lost. */
bool postgres_pipe_run(struct postgres_session *c);
void postgres_pipe_clear(struct postgres_session *c);
const PGresult *postgres_pipe_result(const struct postgres_session *c, uint32_t entry);
/* The result of the first statement that failed, or NULL. */
const PGresult *postgres_pipe_failure(const struct postgres_session *c);

/* A statement that names rows of a kind by key and version. */
struct postgres_named {
  const void *record;
  uint64_t version;
};
void postgres_pipe_named(struct postgres_session *c, enum postgres_kind_statement statement,
                         enum record_kind kind, const struct postgres_named *rows, uint32_t count);

/* ---- session.c ---- */
/* Reconnects the session if necessary, with a backoff of up to a second after failures. */
enum ff_rc postgres_session_ready(struct postgres_session *c, struct ff_error *e) MUST_USE;
bool postgres_is_replica(const struct postgres_session *c);
void postgres_session_drop(struct postgres_session *c);
/* Notes a timeout or read-only error, which is handled when the transaction ends. */
void postgres_session_failed(struct postgres_session *c, const PGresult *r);
/* Terminates clients that hold locks in this schema and have stalled in the middle of a pipeline. */
void postgres_free_locks(struct postgres_session *c);
void postgres_free_forgotten(struct postgres_session *c);
/* Ends the transaction, if any, without writing. */
void postgres_rollback(struct postgres_session *c);

#endif
