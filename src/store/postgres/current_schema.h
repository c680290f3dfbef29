/*
 * Recognizes a complete schema of this program's format, which needs no migration, in one statement.
 *
 * It makes every check of a migration, but only finds out whether all of them pass. The caller handles any other schema
 * step by step, which also reports the precise error. It takes no lock, because every transaction notices a migration
 * that commits later (schema.c).
 */
#ifndef STORE_POSTGRES_CURRENT_SCHEMA_H
#define STORE_POSTGRES_CURRENT_SCHEMA_H

#include "store/postgres/connection.h"

/* Returns a row if the tables of the schema $1 lack a replica identity, and this role can set it. */
extern const char postgres_no_replica_identity_sql[];

enum ff_rc postgres_accept_if_current(struct postgres_store *, PGconn *, bool *is_current,
                                      struct ff_error *) MUST_USE;

#endif
