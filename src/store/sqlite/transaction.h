/*
 * The connection that writes the tables: its transactions, marks and checkpoints.
 */
#ifndef STORE_SQLITE_TRANSACTION_H
#define STORE_SQLITE_TRANSACTION_H

#include "store/sqlite/connection.h"

/* ---- transaction.c ---- */
/* Sets whether later commits are synced to disk before they return, unless the URL disables syncing. */
enum ff_rc sqlite_sync_commits(struct sqlite_session *c, bool on, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_begin_write(struct sqlite_session *c, struct ff_error *e) MUST_USE;
/* After a `transport` error, the outcome is unknown and the store rejects further calls. */
enum ff_rc sqlite_commit(struct sqlite_session *c, struct ff_error *e) MUST_USE;
/* Rolls back the transaction, if it is still open. */
void sqlite_rollback(struct sqlite_session *c);
/* Returns a SQLite result code. A failure that may have reached the disk makes the store unusable.
 * Doesn't roll back. */
int sqlite_commit_or_poison(struct sqlite_session *c);
bool sqlite_surely_not_committed(int code);
/* Commits one write that bypasses the redo log, such as a marker about the files. Returns a SQLite result code. */
int sqlite_write_beside(struct sqlite_session *c, int (*write)(sqlite3 *));

/* ---- meta.c: marks in the meta table ---- */
/* The highest event ID ever assigned, according to the tables. */
enum ff_rc sqlite_log_end(struct sqlite_session *c, uint64_t *end, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_mark_get(struct sqlite_session *c, enum sqlite_fixed_statement which,
                           uint64_t *out, struct ff_error *e) MUST_USE;
/* In the open transaction. */
enum ff_rc sqlite_mark_set(struct sqlite_session *c, enum sqlite_fixed_statement which, uint64_t n,
                           struct ff_error *e) MUST_USE;

/* ---- checkpoint.c ---- */
/* Tracks the size of the WAL after every commit of this session. */
void sqlite_checkpoint_watch(struct sqlite_session *c);
void sqlite_checkpoint(struct sqlite_session *c);
/* Checkpoints if the WAL is too long to wait for idle time. Call it outside a transaction. */
void sqlite_checkpoint_if_long(struct sqlite_session *c);
void sqlite_checkpoint_at_rest(struct sqlite_session *c);
/* The first checkpoint, soon after the first write. */
void sqlite_checkpoint_once(struct sqlite_session *c);

/* ---- shrink.c ---- */
/* Whether the file has more free pages than it should retain. */
bool sqlite_is_loose(sqlite3 *db);
/* Shrinks such a file by some pages. Call it outside a transaction. Returns true if there may be more to do. */
bool sqlite_shrink(struct sqlite_session *c);

#endif
