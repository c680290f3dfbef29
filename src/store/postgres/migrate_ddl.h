/*
 * The statements that create the schema, or add what it lacks. `there` lists the existing tables, views, types and
 * indexes, with the kind of each object and its name in the first two columns.
 */
#ifndef STORE_POSTGRES_MIGRATE_DDL_H
#define STORE_POSTGRES_MIGRATE_DDL_H

#include "store/postgres/schema.h"

void postgres_schema_ddl(const char *schema, const PGresult *there, struct buffer *tables,
                         struct buffer *derived);
void postgres_type_ddl(const char *schema, enum record_kind, const PGresult *there,
                       struct buffer *out);
enum ff_rc postgres_missing_columns_ddl(struct postgres_store *, PGconn *, const char **only,
                                        struct buffer *sql, struct ff_error *) MUST_USE;

#endif
