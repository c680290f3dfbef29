/*
 * Preserves what operators have attached to a schema across its upgrade: grants, ownership and dependent views.
 *
 * The upgrade renames each existing view by putting POSTGRES_OLD_VIEW before its name, and then creates everything as
 * for a new schema. Both functions run inside its transaction.
 */
#ifndef STORE_POSTGRES_PRESERVE_H
#define STORE_POSTGRES_PRESERVE_H

#include "store/postgres/connection.h"

#define POSTGRES_OLD_VIEW "flowfabric old "

/* A query that notes which relations and functions exist before the upgrade. $1 is the name of the schema. */
extern const char postgres_preserve_begin_sql[];

/* Appends the statements that follow the upgrade's own. */
void postgres_preserve_finish_sql(struct buffer *out);

#endif
