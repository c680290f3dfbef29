/*
 * SQL that finds rows through their primary key, whatever the statistics say.
 *
 * A plan that is made for an empty table stays in use during a burst. All indexes of such a table
 * cost the same, so the planner might read a whole index for each batch, or even for each key.
 * Two devices rule out those plans:
 *
 * - The first column is compared with `=ANY(ARRAY[…])`. With `=`, an index's order could serve a
 *   join, which makes the planner consider a scan without conditions.
 * - If another index also has every row, a subquery asks for the order of the primary key. The
 *   connection disables sorts.
 */
#ifndef STORE_POSTGRES_KEY_LOOKUP_H
#define STORE_POSTGRES_KEY_LOOKUP_H

#include "store/postgres/sql.h"

/* Whether the table has an index, other than its primary key, that isn't partial. */
bool postgres_has_full_index(enum record_kind);

/* Appends ` FROM … AS t WHERE … LIMIT 1`. The outer row `k` has the key, with the same column names. */
void postgres_key_lookup(const char *schema, enum record_kind, struct buffer *out);
/* Appends the condition that joins `k` to the table `t`, which the statement changes or locks. */
void postgres_key_match(const char *schema, enum record_kind, struct buffer *out);
/* Appends a statement that deletes the rows of execution_fixed for the runs in `u`. */
void postgres_delete_aside(const char *schema, struct buffer *out);

#endif
