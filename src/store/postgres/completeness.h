/*
 * Detects a schema that a restore is still filling, or has left without some keys or indexes.
 *
 * A restore creates the tables, loads their rows, and then adds the keys and indexes. A write before
 * the end can create a duplicate row, and the table then never gets its primary key.
 *
 * The checks read the catalog, so they run only when a store is opened or its schema is replaced.
 */
#ifndef STORE_POSTGRES_COMPLETENESS_H
#define STORE_POSTGRES_COMPLETENESS_H

#include "store/postgres/connection.h"

/* Lists the tables of the schema $1 that have no primary key. Not all of them need one. */
extern const char postgres_keyless_tables_sql[];
bool postgres_table_needs_key(const char *table);

/* Fails if a table lacks its primary key. */
enum ff_rc postgres_check_keys(struct postgres_store *s, PGconn *conn, struct ff_error *e) MUST_USE;

/* The same, but only warns if the restore is over, because earlier releases use such a store. Unless
 * pg_restore runs several jobs, a restore attempts every key before the first index. */
enum ff_rc postgres_check_restored_keys(struct postgres_store *s, PGconn *conn,
                                        struct ff_error *e) MUST_USE;

/* Fails if pg_restore is connected to the database. Call it only if a part of the schema is missing,
 * because the restore may be for another schema. */
enum ff_rc postgres_check_no_restore(struct postgres_store *s, PGconn *conn,
                                     struct ff_error *e) MUST_USE;

#endif
