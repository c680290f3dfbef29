/*
 * Statements that write only some columns of runs or events.
 *
 * PostgreSQL spends more on receiving a value than on storing it. An update therefore sends only
 * the changed columns, and an insert only those that are not at their defaults. A value that all
 * rows share is one parameter, and each other column is an array.
 */
#ifndef STORE_POSTGRES_COLUMNS_H
#define STORE_POSTGRES_COLUMNS_H

#include "store/postgres/sql.h"

/* Lower numbers are positions in postgres_layout.hot. */
enum { COLUMN_COLD = POSTGRES_HOT_MAX, COLUMN_VERSION, COLUMN_BASE_VERSION, COLUMN_COUNT };
_Static_assert(COLUMN_COUNT <= 64, "a set of columns is one word");
#define COLUMN_BIT(column) (UINT64_C(1) << (column))

/* The parameters are the columns in order, and for an update the row count and the deadline. */
struct column_plan {
  uint64_t sent, arrays;
  enum record_kind kind;
  bool is_update, has_deadline;
};

void postgres_columns_sql(const char *schema, const struct column_plan *, struct buffer *out);

#endif
