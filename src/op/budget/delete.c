/*
 * delete_budget, and the end of what it leaves (doc/guides/operations.md, QP-6 … QP-10).
 *
 * A deletion is one write, whatever hangs on the budget: the row becomes that of a budget nobody has
 * defined, in a new epoch. It stays while late workers may still charge it, so that what they leave is
 * found and removed with it. After that, an empty row remains, so that the runs which name the budget don't
 * wait for a definition. A flow's budget needs no such row, because its runs don't name it. Deleting a budget that
 * was never defined leaves the same row, which releases its runs.
 */
#include "op/budget/budget.h"

enum { QUIET_MS = 86400000, LEDGERS_A_STEP = 256 };

BUDGET_TAKES_ID(delete_budget);

static bool is_deleted(const struct budget *b) {
  return !b->created_at && !text_present(b->dimensions) && (b->unbounded_at || b->next_reset_at);
}

/* Nothing of the row is decoded: an unreadable budget can be deleted too. */
static enum ff_rc delete_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct budget *key = prep, *stored = NULL;
  struct ff_delete_budget_result *r = result;
  (void)args, (void)e;
  TRY(tx_get_budget(tx, key, &stored));
  uuid_format_id(key->budget_id, &r->budget_id);
  r->outcome = FF_outcome_already_satisfied;
  if (stored && is_deleted(stored)) return FF_OK;
  if (stored && stored->created_at) r->outcome = FF_outcome_deleted;
  bool is_of_flow = stored && text_equal_c(stored->scope_type, "flow");
  struct budget *b = stored ? tx_edit_budget(tx, stored) : tx_insert_budget(tx, key);
  if (stored) {
    record_init(RECORD_KIND_budget, b);
    record_copy_key(RECORD_KIND_budget, stored, b);
    b->reset_count = stored->reset_count + 1;
  }
  b->last_updated_at = b->unblock_at = tx_now(tx);
  b->unbounded_at = is_of_flow ? 0 : tx_now(tx);
  b->next_reset_at = add_saturating(tx_now(tx), QUIET_MS);
  budget_schedule(b);
  return FF_OK;
}

const struct op_code op_code_delete_budget = {sizeof(struct budget), budget_prepare_id,
                                              budget_declare_prepared, delete_run};

static void remove_or_empty(struct tx *tx, const struct budget *b) {
  if (!b->unbounded_at) {
    tx_delete_budget(tx, b);
    return;
  }
  struct budget *emptied = tx_edit_budget(tx, b);
  emptied->dimensions = (struct ff_str){0};
  emptied->next_reset_at = 0;
  budget_schedule(emptied);
}

/* Not before those it held back have been looked at, nor while it is charged. The keys of its charges
 * have expired by then (BU-31): the sweep finds them without it. */
enum ff_rc budget_bury(struct tx *tx, const struct budget *b, uint8_t *outcome) {
  struct budget_ledger from = {.partition = b->partition, .budget_id = b->budget_id};
  int64_t quiet_since = b->unblock_at ? tx_now(tx) : b->last_updated_at;
  struct tx_scan ledgers;
  if (quiet_since > tx_now(tx) - QUIET_MS) {
    struct budget *edit = tx_edit_budget(tx, b);
    edit->next_reset_at = add_saturating(quiet_since, QUIET_MS);
    budget_schedule(edit);
    *outcome = FF_outcome_not_due;
    return FF_OK;
  }
  TRY(tx_scan_open(tx, INDEX_budget_ledger_by_budget, &from, false, LEDGERS_A_STEP, &ledgers));
  *outcome = FF_outcome_purged;
  for (int i = 0; i < LEDGERS_A_STEP; i++) {
    const void *ledger = NULL;
    TRY(tx_scan_next(&ledgers, &ledger));
    if (!ledger) return remove_or_empty(tx, b), FF_OK;
    tx_delete_budget_ledger(tx, ledger);
  }
  return FF_OK; /* still due */
}
