/*
 * Deletes expired audit entries.
 */
#include "op/op.h"

static const struct audit_entry oldest;

static void list_declare(struct declare *d, const void *args, const void *prep) {
  (void)args, (void)prep;
  declare_scan(d, INDEX_audit_by_time, &oldest, false, 1);
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct list_expired_audit_args *a = args;
  struct list_expired_audit_result *out = result;
  const struct audit_entry **items =
      ARENA_ARRAY(tx_arena(tx), const struct audit_entry *, a->limit);
  int64_t retention_ms = tx_config(tx)->audit_retention_ms;
  struct tx_scan scan;
  (void)prep, (void)e;
  out->items = items;
  TRY(tx_scan_open(tx, INDEX_audit_by_time, &oldest, false, 1, &scan));
  while (out->count < a->limit) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct audit_entry *entry = record;
    if (!entry || add_saturating(entry->recorded_at, retention_ms) > tx_now(tx)) break;
    items[out->count++] = entry;
  }
  return FF_OK;
}

const struct op_code op_code_list_expired_audit = {0, NULL, list_declare, list_run};

static enum ff_rc drop_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct drop_audit_entry_args *a = args;
  const struct audit_entry *entry = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_audit_entry(tx, a->entry, &entry));
  if (entry) tx_delete_audit_entry(tx, entry);
  return FF_OK;
}

const struct op_code op_code_drop_audit_entry = {0, NULL, NULL, drop_run};
