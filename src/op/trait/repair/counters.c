/*
 * reconcile_budget_counters and reconcile_quota_counters, which each verify one page of a partition.
 */
#include "op/budget/budget.h"
#include "op/limit/quota.h"

enum { BUDGETS_PER_CALL = 1000, QUOTAS_PER_CALL = 100, RECOUNT_MAX = 10000 };

/* ---- reconcile_budget_counters ---- */

static enum ff_rc budgets_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_reconcile_budget_counters_args *a = args;
  struct budget *from = prep;
  (void)arena;
  TRY(partition_parse_family(a->partition, "partition", "b", config->budget_partitions,
                             &from->partition, e));
  if (!text_nonempty(a->cursor)) return FF_OK;
  return own_uuid_parse(a->cursor, "cursor", &from->budget_id, e);
}

static void budgets_declare(struct declare *d, const void *args, const void *prep) {
  const struct budget *from = prep;
  (void)args;
  declare_scan(d, INDEX_budget_by_id, from, !uuid_is_nil(from->budget_id), BUDGETS_PER_CALL + 1);
}

static enum ff_rc budgets_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct budget *from = prep, *last = NULL;
  struct ff_reconcile_budget_counters_result *r = result;
  struct tx_scan scan;
  (void)args, (void)e;
  TRY(tx_scan_open(tx, INDEX_budget_by_id, from, !uuid_is_nil(from->budget_id),
                   BUDGETS_PER_CALL + 1, &scan));
  for (uint32_t seen = 0;; seen++) {
    const void *record = NULL;
    struct budget_dimensions d;
    TRY(tx_scan_next(&scan, &record));
    if (!record) return FF_OK;
    if (seen == BUDGETS_PER_CALL) break;
    last = record;
    if (last->reset_interval_ms) continue;
    if (budget_decode(last, tx_arena(tx), &d, NULL) != FF_OK) {
      r->errors++;
      continue;
    }
    bool breached = false;
    for (uint32_t i = 0; i < d.count; i++)
      breached |= d.items[i].hard && d.items[i].usage > d.items[i].hard;
    if (breached != (last->breached_at != 0)) budget_store(tx, tx_edit_budget(tx, last), &d, false);
    r->processed++;
  }
  uuid_format_id(last->budget_id, &r->next_cursor);
  return FF_OK;
}

const struct op_code op_code_reconcile_budget_counters = {sizeof(struct budget), budgets_prepare,
                                                          budgets_declare, budgets_run};

/* ---- reconcile_quota_counters ---- */

static enum ff_rc quotas_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct ff_reconcile_quota_counters_args *a = args;
  struct quota *from = prep;
  (void)arena;
  TRY(partition_parse_family(a->partition, "partition", "q", config->quota_partitions,
                             &from->partition, e));
  if (!text_nonempty(a->cursor)) return FF_OK;
  return own_uuid_parse(a->cursor, "cursor", &from->quota_policy_id, e);
}

static void quotas_declare(struct declare *d, const void *args, const void *prep) {
  const struct quota *from = prep;
  (void)args;
  declare_scan(d, INDEX_quota_by_id, from, !uuid_is_nil(from->quota_policy_id),
               QUOTAS_PER_CALL + 1);
}

/* If a policy has too many admissions to count in one call, its counter is assumed to be correct. */
static enum ff_rc recount(struct tx *tx, const struct quota *q, bool *right) {
  struct quota_admission from = {.partition = q->partition, .quota_policy_id = q->quota_policy_id};
  struct tx_scan scan;
  uint64_t slots = 0;
  TRY(tx_scan_open(tx, INDEX_quota_admission_by_policy, &from, false, 64, &scan));
  for (uint32_t seen = 0; seen < RECOUNT_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) {
      *right = slots == q->active_concurrency;
      return FF_OK;
    }
    slots += ((const struct quota_admission *)record)->holds_slot;
  }
  *right = true;
  return FF_OK;
}

static enum ff_rc quotas_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct quota *from = prep, *last = NULL;
  struct ff_reconcile_quota_counters_result *r = result;
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  (void)args, (void)e;
  TRY(tx_scan_open(tx, INDEX_quota_by_id, from, !uuid_is_nil(from->quota_policy_id),
                   QUOTAS_PER_CALL + 1, &scan));
  for (uint32_t seen = 0;; seen++) {
    const void *record = NULL;
    bool right = true;
    TRY(tx_scan_next(&scan, &record));
    if (!record) return worst;
    if (seen == QUOTAS_PER_CALL) break;
    last = record;
    enum ff_rc rc = recount(tx, last, &right);
    if (rc == FF_OK && last->next_due_at && last->next_due_at <= tx_now(tx))
      rc = quota_settle(tx, last);
    if (rc != FF_OK) worst = rc; /* continue, so that all missing records load in one round */
    r->errors += !right;
    r->processed++;
  }
  uuid_format_id(last->quota_policy_id, &r->next_cursor);
  return worst;
}

const struct op_code op_code_reconcile_quota_counters = {sizeof(struct quota), quotas_prepare,
                                                         quotas_declare, quotas_run};
