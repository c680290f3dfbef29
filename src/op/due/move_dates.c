/*
 * list_dates and move_dates: update the dates of runs after the clock was set (op/execution/date.c).
 */
#include "op/due/walk.h"
#include "op/signal/suspension.h"

/* ---- list_dates ---- */

enum { ALIVE = DUE_ALL & ~(1 << FF_lifecycle_phase_terminal) };

static struct execution start(const struct list_dates_args *a) {
  if (!a->after) return (struct execution){0};
  return (struct execution){.next_due_at = a->after->stored_at,
                            .partition = a->after->execution.partition,
                            .id = a->after->execution.uuid};
}

static void list_declare(struct declare *d, const void *args, const void *prep) {
  const struct list_dates_args *a = args;
  struct execution from = start(a);
  (void)prep;
  declare_due(d, ALIVE, &from, a->after, a->limit);
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct list_dates_args *a = args;
  struct list_dates_result *r = result;
  struct exec_id *items = ARENA_ARRAY(tx_arena(tx), struct exec_id, a->limit);
  struct execution from = start(a);
  struct due_walk due;
  (void)prep, (void)e;
  TRY(due_open(tx, ALIVE, &from, a->after, a->limit, &due));
  for (const struct execution *x = NULL; r->seen < a->limit; r->seen++) {
    TRY(due_next(&due, &x));
    if (!x) break;
    r->last = (struct due_item){.execution = execution_id_of(x), .stored_at = x->next_due_at};
    if (execution_dates_are_stale(tx, x)) items[r->count++] = r->last.execution;
  }
  r->items = items;
  return FF_OK;
}

const struct op_code op_code_list_dates = {0, NULL, list_declare, list_run};

/* ---- move_dates ---- */

static void move_declare(struct declare *d, const void *args, const void *prep) {
  const struct move_dates_args *a = args;
  (void)prep;
  declare_execution(d, a->execution);
}

/* Updates the suspension and its waitpoints, which share the execution's timeout. */
static enum ff_rc move_suspension(struct tx *tx, const struct execution *x, struct ff_error *e) {
  const struct suspension *s = NULL;
  struct bindings bindings;
  TRY(suspension_get(tx, execution_id_of(x), &s));
  if (!suspension_is_open(s) || !s->timeout_at) return FF_OK;
  TRY(bindings_decode(tx_arena(tx), s, &bindings, e));
  for (size_t i = 0; i < bindings.count; i++) {
    const struct waitpoint *w = NULL;
    TRY(waitpoint_get(tx, x->partition, bindings.items[i].waitpoint_id, &w));
    if (w && w->expires_at) tx_edit_waitpoint(tx, w)->expires_at = x->suspension_timeout_at;
  }
  struct suspension *edit = tx_edit_suspension(tx, s);
  edit->timeout_at = edit->score = x->suspension_timeout_at;
  return FF_OK;
}

static enum ff_rc move_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct move_dates_args *a = args;
  struct move_dates_result *r = result;
  const struct execution *read = NULL;
  struct execution key = {.partition = a->execution.partition, .id = a->execution.uuid};
  (void)prep;
  TRY(tx_get_execution(tx, &key, &read));
  r->outcome = FF_outcome_not_found;
  if (!read || !execution_dates_are_stale(tx, read)) return FF_OK;
  r->outcome = FF_outcome_updated;
  struct execution *x = tx_edit_execution(tx, read);
  execution_move_dates(tx, x);
  bool waits = x->lifecycle_phase == FF_lifecycle_phase_suspended && x->dates & DATE_SUSPENSION;
  return waits ? move_suspension(tx, x, e) : FF_OK;
}

const struct op_code op_code_move_dates = {0, NULL, move_declare, move_run};
