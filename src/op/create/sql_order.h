/*
 * Keeps SQL submissions in order if a server creates their runs in the same millisecond (LN-4).
 *
 * Their IDs are random or derived from keys, so the time of the SQL call breaks the tie (order.h). The run's
 * event_position has the millisecond of the call, and its tied_runs has TIED_BY_SQL plus the microsecond.
 */
#ifndef OP_CREATE_SQL_ORDER_H
#define OP_CREATE_SQL_ORDER_H

#include "op/op.h"

enum { TIED_BY_SQL = 0x8000, SQL_SUBMISSIONS_PAGE = 64 /* a row may have a payload of 1 MiB */ };

static inline bool run_is_tied_by_sql(const struct execution *x) {
  return x->tied_runs & TIED_BY_SQL;
}

/* Orders runs of one millisecond. SQL submissions come first, because they were committed before that millisecond. */
static inline int tied_runs_compare(const struct execution *a, const struct execution *b) {
  bool is_sql = run_is_tied_by_sql(a);
  if (is_sql != run_is_tied_by_sql(b)) return is_sql ? -1 : 1;
  if (is_sql && a->event_position != b->event_position)
    return a->event_position < b->event_position ? -1 : 1;
  if (is_sql && a->tied_runs != b->tied_runs) return a->tied_runs - b->tied_runs;
  return uuid_compare(a->id, b->id);
}

#endif
