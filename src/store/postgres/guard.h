/*
 * The guard: the first statement of a commit, which checks what the batch assumed instead of loading it.
 *
 * A check is identified by the number of the statement that makes only that check. doc/internals/postgres-commits.md
 * explains why the checks can share a statement.
 */
#ifndef STORE_POSTGRES_GUARD_H
#define STORE_POSTGRES_GUARD_H

#include "store/postgres/session.h"

#define POSTGRES_CHECKS_MAX (2 * RECORD_KIND_COUNT + INDEX_COUNT + 2)

/* Zero-initialize it. The parameters are in the session's scratch arena. */
struct postgres_guard {
  uint16_t checks[POSTGRES_CHECKS_MAX];
  const struct postgres_param *params[POSTGRES_CHECKS_MAX];
  unsigned count;
};

/* ---- guard.c ---- */
/* Adds a check, and returns its parameters for the caller to fill in. A check for lines must be the first. */
struct postgres_param *postgres_guard_add(struct postgres_session *, struct postgres_guard *,
                                          unsigned check);
/* Adds a check for absent rows or empty ranges, with their keys or prefixes. Does nothing if `count` is 0. */
void postgres_guard_add_keys(struct postgres_session *, struct postgres_guard *, unsigned check,
                             const void *const *records, uint32_t count);
/* The same for a check of cached rows or ranges. `version` is a row's version, or the number of rows in a range. */
void postgres_guard_add_expected(struct postgres_session *, struct postgres_guard *, unsigned check,
                                 const struct postgres_named *, uint32_t count);
/* Returns the entry that reads the server's clock, or UINT32_MAX if there are no checks. */
uint32_t postgres_guard_queue(struct postgres_session *, const struct postgres_guard *);
bool postgres_check_has_failed(const PGresult *failure, unsigned check);

/* ---- guard_sql.c ---- */
unsigned postgres_check_param_count(unsigned check);
/* The kind of the rows that a check of rows or ranges reads, and the number of fields in their keys or prefixes. */
enum record_kind postgres_check_kind(unsigned check);
unsigned postgres_check_field_count(unsigned check);
/* The field whose values are in this parameter of a check for absent rows or empty ranges. */
const struct field *postgres_check_field(unsigned check, unsigned param);
/* Appends the start of the check's error message, which also appears in PostgreSQL's log. */
void postgres_check_reason(unsigned check, struct buffer *out);
void postgres_guard_sql(const char *schema, const uint16_t *checks, unsigned count,
                        struct buffer *out);

#endif
