/*
 * The stored schema, as schema.c reads it and migrate.c changes it.
 */
#ifndef STORE_POSTGRES_SCHEMA_H
#define STORE_POSTGRES_SCHEMA_H

#include "store/postgres/connection.h"

struct postgres_schema {
  struct store_format format; /* 0 when there is no schema of ours */
  uint64_t fingerprint;
  int64_t meta_oid;
};

enum ff_rc postgres_schema_read(struct postgres_store *, PGconn *, struct postgres_schema *out,
                                struct ff_error *) MUST_USE;
enum store_fit postgres_schema_fit(const struct postgres_store *, const struct postgres_schema *);
/* Makes this program work with that schema. */
void postgres_schema_accept(struct postgres_store *, PGconn *, const struct postgres_schema *);
uint64_t postgres_fingerprint_at(const struct postgres_store *, struct store_format);

/* The database and the schema, for messages. */
struct postgres_schema_name {
  char text[sizeof((struct postgres_target *)NULL)->shown + POSTGRES_NAME_MAX + 16];
};
struct postgres_schema_name postgres_schema_name(const struct postgres_store *);

/* Runs a query of the catalog that has one parameter. */
enum ff_rc postgres_schema_query(struct postgres_store *, PGconn *, const char *sql,
                                 const char *param, PGresult **out, struct ff_error *) MUST_USE;
/* Finds the rows that travel in a composite type. False if the type is not one of ours. */
bool postgres_parse_type_name(const char *name, unsigned *kind, unsigned *shape);

#endif
