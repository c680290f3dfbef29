/*
 * Budgets in the admission tree (LI-9): see queue_budget.h.
 */
#include "op/limit/queue_budget.h"

#include "op/budget/budget.h"
#include "op/limit/queue.h"

struct ff_str queue_budget_name(struct arena *arena, struct uuid budget_id) {
  char id[37];
  uuid_format(budget_id, id);
  return part_of_budgets(ff_text(id), arena);
}

/* Not for an undefined budget, a budget that ends each member of a flow, or any budget with a flow as its scope.
 * Closing a queue edits the budget, and the scan of a flow's budgets omits rows that the same operation has edited. */
bool queue_budget_blocks_all(const struct execution *x, const struct verdict *v) {
  return v->reason == FF_blocking_reason_waiting_for_budget && !v->ends_flow && !v->of_flow &&
         !v->is_undefined && admission_names(x, v->on);
}

static bool is_exhausted(struct tx *tx, const struct budget *b) {
  struct budget_dimensions d;
  return budget_decode(b, tx_arena(tx), &d, NULL) == FF_OK && budget_stops(b, &d);
}

enum ff_rc queue_budget_open(struct tx *tx, const struct budget *b, bool *more) {
  struct queue from = {.closed_by = queue_budget_name(tx_arena(tx), b->budget_id)};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  *more = false;
  if (is_exhausted(tx, b)) return FF_OK; /* it becomes due again when it regains capacity */
  TRY(tx_scan_open(tx, INDEX_queue_closed, &from, true, 4, &scan));
  for (uint32_t opened = 0; opened < QUEUES_OPENED_MAX; opened++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct queue *q = record;
    if (!q || !text_equal(q->closed_by, from.closed_by)) return worst;
    tx_note(queue_open(tx, q), &worst);
  }
  *more = true;
  return worst;
}

enum ff_rc queue_budget_stops(struct tx *tx, const struct execution *x, bool *stops) {
  struct admission admission = {.tx = tx};
  struct verdict v;
  *stops = false;
  if (!text_present(x->budget_ids)) return FF_OK;
  enum ff_rc rc = admission_judge(&admission, x, &v, NULL);
  *stops = rc == FF_OK && !v.admitted;
  return rc == FF_MISS ? rc : FF_OK; /* an unreadable budget must not hide the run */
}
