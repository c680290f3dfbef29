/*
 * What is due by now, the oldest first: the heads of the indexes that begin with a time.
 *
 * Steps of the engine's own. Whoever acts on an item looks at it once more.
 */
#include "op/op.h"
#include "op/tx/tx.h"

DUE_HEAD(head)

static const struct execution lowest; /* large enough to be the first record of any kind */

/* The first one, which mostly lies ahead: what is not due costs nothing, however much there is. */
static void declare_head(struct declare *d, enum index_id index) {
  declare_scan(d, index, &lowest, false, 1);
}

static int64_t time_of(enum index_id index, const void *record) {
  int64_t time;
  memcpy(&time, (const char *)record + index_infos[index].parts[0].field->offset, sizeof time);
  return time;
}

/* What SQL has handed in, and schedules, have the clock's time. */
static int64_t due_at(const struct tx *tx, enum index_id index, const void *record) {
  int64_t at = time_of(index, record);
  bool by_clock = index == INDEX_submission_due || index == INDEX_schedule_due;
  return by_clock ? tx_from_clock(tx, at) : at;
}

static enum ff_rc run_head(struct tx *tx, enum index_id index, const void *args, void *result) {
  const struct head_args *a = args;
  struct head_result *r = result;
  const void **items = ARENA_ARRAY(tx_arena(tx), const void *, a->limit);
  struct tx_scan scan;
  r->next_due_at = INT64_MAX;
  r->items = items;
  TRY(tx_scan_open(tx, index, &lowest, false, 1, &scan));
  while (r->count < a->limit) {
    const void *record = NULL;
    enum ff_rc rc = tx_scan_next(&scan, &record);
    if (rc == FF_MISS) tx_scan_want(&scan, a->limit);
    if (rc != FF_OK) return rc;
    if (!record) break;
    if (due_at(tx, index, record) > tx_now(tx)) {
      r->next_due_at = due_at(tx, index, record);
      break;
    }
    items[r->count++] = record;
  }
  return FF_OK;
}

#define HEAD(op, index)                                                                \
  static void declare_##op(struct declare *d, const void *args, const void *prep) {     \
    (void)args, (void)prep;                                                            \
    declare_head(d, index);                                                            \
  }                                                                                    \
  static enum ff_rc run_##op(struct tx *tx, const void *args, const void *prep, void *result, \
                             struct ff_error *e) {                                     \
    (void)prep, (void)e;                                                               \
    return run_head(tx, index, args, result);                                          \
  }                                                                                    \
  const struct op_code op_code_##op = {0, NULL, declare_##op, run_##op};
HEAD(list_flows_due, INDEX_flow_purge)
HEAD(list_budgets_due, INDEX_budget_due)
HEAD(list_quotas_due, INDEX_quota_due)
HEAD(list_limits_due, INDEX_limit_due)
HEAD(list_task_backlogs_due, INDEX_task_backlog_due)
HEAD(list_submissions, INDEX_submission_due)
HEAD(list_refused, INDEX_submission_refused)
HEAD(list_schedules_due, INDEX_schedule_due)
