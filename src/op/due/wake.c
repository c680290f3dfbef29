/*
 * wake_due: wakes a batch of runs whose delay has elapsed.
 *
 * Thousands of runs can be due at the same instant. Their rows are read as one range, and a waiting claim joins the
 * commit. Unreadable runs are left to promote_delayed, which reports them. This operation requires a store on which one
 * operation may write to all partitions.
 */
#include "op/tx/commit_budget.h"
#include "op/step/open_steps.h"

struct due_list {
  const struct execution **items;
  uint32_t count;
};

static struct execution start(const struct wake_due_args *a) {
  return (struct execution){.lifecycle_phase = FF_lifecycle_phase_runnable,
                            .next_due_at = a->after.stored_at,
                            .partition = a->after.execution.partition,
                            .id = a->after.execution.uuid};
}

static enum ff_rc find_due(struct tx *tx, const struct wake_due_args *a, struct due_list *due,
                           struct wake_due_result *r) {
  struct execution from = start(a);
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_execution_due, &from, a->after.stored_at != 0, a->limit, &scan));
  while (r->seen < a->limit) {
    const void *record = NULL;
    int64_t due_at;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x || x->next_due_at > tx_now(tx)) break;
    r->seen++;
    r->last = (struct due_item){.execution = execution_id_of(x), .stored_at = x->next_due_at};
    if (execution_due(x, tx_config(tx), 0, &due_at) == DUE_PROMOTE && due_at <= tx_now(tx))
      due->items[due->count++] = x;
  }
  return FF_OK;
}

/* Requests all missing records in one round. */
static enum ff_rc load_steps(struct tx *tx, struct due_list *due, const struct step **awaited) {
  bool missing = false;
  uint32_t kept = 0;
  for (uint32_t i = 0; i < due->count; i++) {
    const struct execution *x = due->items[i];
    enum ff_rc rc = steps_foresee(tx, x);
    if (rc == FF_OK) rc = step_awaited(tx, x, &awaited[kept]);
    missing |= rc == FF_MISS;
    if (rc == FF_OK) due->items[kept++] = x;
  }
  due->count = kept;
  return missing ? FF_MISS : FF_OK;
}

static void wake_declare(struct declare *d, const void *args, const void *prep) {
  const struct wake_due_args *a = args;
  struct execution from = start(a);
  (void)prep;
  declare_scan(d, INDEX_execution_due, &from, a->after.stored_at != 0, a->limit);
}

static enum ff_rc wake_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct wake_due_args *a = args;
  struct wake_due_result *r = result;
  struct due_list due = {ARENA_ARRAY(tx_arena(tx), const struct execution *, a->limit), 0};
  const struct step **awaited = ARENA_ARRAY(tx_arena(tx), const struct step *, a->limit);
  enum ff_rc worst = FF_OK;
  (void)prep, (void)e;
  TRY(find_due(tx, a, &due, r));
  TRY(load_steps(tx, &due, awaited));
  r->has_more = r->seen == a->limit;
  while (r->woken < due.count) {
    uint32_t i = r->woken++;
    struct execution *x = tx_edit_execution(tx, due.items[i]);
    bool has_ended = false;
    tx_note(steps_end_delay(tx, x, awaited[i], &has_ended), &worst);
    if (!tx_is_full(tx)) continue;
    r->last =
        (struct due_item){.execution = execution_id_of(x), .stored_at = due.items[i]->next_due_at};
    r->has_more = true;
    break;
  }
  return worst;
}

const struct op_code op_code_wake_due = {0, NULL, wake_declare, wake_run};
