/*
 * list_spend: an execution's usage of each budget.
 */
#include "op/budget/budget.h"
#include "op/execution/read.h"
#include "op/tx/vec.h"

enum { BUDGETS_FIRST = 4 };

READ_TAKES_ID(list_spend);

static enum ff_rc add_spend(struct tx *tx, const struct budget_ledger *l, struct ff_spend *out,
                            struct ff_error *e) {
  struct budget key = {.partition = l->partition, .budget_id = l->budget_id};
  const struct budget *b = NULL;
  struct budget_share share;
  struct ff_budget_limits ignored = {NULL, 0};
  TRY(tx_get_budget(tx, &key, &b));
  TRY(budget_ledger_decode(l, l->epoch + 1, tx_arena(tx), &share,
                           e)); /* the total over all epochs */
  *out = (struct ff_spend){.scope_type = b ? b->scope_type : (struct ff_str){NULL, 0},
                           .scope_id = b ? b->scope_id : (struct ff_str){NULL, 0}};
  budget_view(&share.kept, tx_arena(tx), &out->used, &ignored);
  uuid_format_id(l->budget_id, &out->budget_id);
  return FF_OK;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct exec_id *id = prep;
  struct ff_list_spend_result *r = result;
  struct budget_ledger from = {.execution_partition = id->partition, .execution_id = id->uuid};
  VEC(struct ff_spend) spends = {0};
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  (void)args;
  TRY(tx_scan_open(tx, INDEX_budget_ledger_by_execution, &from, false, BUDGETS_FIRST, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    VEC_PUSH(tx_arena(tx), spends, (struct ff_spend){0});
    enum ff_rc rc = add_spend(tx, record, &spends.items[spends.count - 1], e);
    if (rc != FF_OK && worst != FF_MISS)
      worst = rc; /* continue, so that all missing records load in one round */
  }
  r->spends = (struct ff_spends){spends.items, spends.count};
  return worst;
}

const struct op_code op_code_list_spend = {sizeof(struct exec_id), read_prepare_id, NULL, list_run};
