/*
 * find_overdue: heads of the indexes of what time should have changed long ago.
 *
 * A lease that is marked as expired stands in an index of its own; one that is not marked yet is found
 * where it is due.
 */
#include "op/due/walk.h"

static void overdue_declare(struct declare *d, const void *args, const void *prep) {
  const struct find_overdue_args *a = args;
  (void)prep;
  declare_due(d, DUE_ALL, &(struct execution){0}, false, a->limit);
  declare_scan(d, INDEX_execution_lease_lost, &(struct execution){0}, false, a->limit);
}

static void count(uint32_t *n, struct exec_id *first, const struct execution *x) {
  if (!*n) *first = execution_id_of(x);
  ++*n;
}

static enum ff_rc overdue_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct find_overdue_args *a = args;
  struct find_overdue_result *r = result;
  const void *record = NULL;
  struct due_walk due;
  struct tx_scan scan;
  (void)prep, (void)e;
  r->now = tx_now(tx);
  int64_t until = r->now - a->late_ms;
  TRY(due_open(tx, DUE_ALL, &(struct execution){0}, false, a->limit, &due));
  for (uint32_t seen = 0; seen < a->limit; seen++) {
    const struct execution *x = NULL;
    TRY(due_next(&due, &x));
    if (!x || x->next_due_at > until) break;
    bool lost = x->ownership_state == FF_ownership_state_leased && x->lease_expires_at <= until;
    if (lost && !lease_is_overdue(tx, x))
      continue; /* its worker has time to reconnect after an outage */
    count(&r->due, &r->first_due, x);
    if (lost) count(&r->leases, &r->first_lease, x);
  }
  TRY(tx_scan_open(tx, INDEX_execution_lease_lost, &(struct execution){0}, false, a->limit,
                   &scan));
  while (r->leases < a->limit) {
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x || x->lease_expires_at > until) break;
    if (x->ownership_state != FF_ownership_state_lease_expired_reclaimable) continue;
    count(&r->leases, &r->first_lease, x);
  }
  return FF_OK;
}

const struct op_code op_code_find_overdue = {0, NULL, overdue_declare, overdue_run};
