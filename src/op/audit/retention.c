/*
 * Deletes expired audit entries.
 *
 * An engine with FF_AUDIT_RETENTION_MS saves the value in the store, and engines without the
 * variable follow the saved value. Otherwise any `ff work` on the store would cut an audit log of
 * several years down to the default.
 */
#include "op/op.h"

#define DEFAULT_RETENTION_MS (90 * INT64_C(86400000))
#define SETTING_NAME "audit_retention_ms"

static const struct setting retention_key = {.name = {SETTING_NAME, sizeof SETTING_NAME - 1}};
static const struct audit_entry oldest;

static void list_declare(struct declare *d, const void *args, const void *prep) {
  (void)args, (void)prep;
  declare_get(d, RECORD_KIND_setting, &retention_key);
  declare_scan(d, INDEX_audit_by_time, &oldest, false, 1);
}

static enum ff_rc load_saved_retention(struct tx *tx, int64_t *retention_ms) {
  const struct setting *saved = NULL;
  TRY(tx_get_setting(tx, &retention_key, &saved));
  if (!saved) *retention_ms = DEFAULT_RETENTION_MS;
  else if (!parse_i64(saved->value, retention_ms) || *retention_ms < 1) *retention_ms = INT64_MAX;
  return FF_OK;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct list_expired_audit_args *a = args;
  struct list_expired_audit_result *out = result;
  const struct audit_entry **items =
      ARENA_ARRAY(tx_arena(tx), const struct audit_entry *, a->limit);
  int64_t configured_ms = tx_config(tx)->audit_retention_ms;
  int64_t saved_ms = 0;
  struct tx_scan scan;
  (void)prep, (void)e;
  TRY(load_saved_retention(tx, &saved_ms));
  int64_t retention_ms = configured_ms ? configured_ms : saved_ms;
  out->retention_changed = retention_ms != saved_ms;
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

static enum ff_rc save_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct setting *saved = NULL;
  (void)args, (void)prep, (void)result, (void)e;
  TRY(tx_get_setting(tx, &retention_key, &saved));
  struct setting *setting =
      saved ? tx_edit_setting(tx, saved) : tx_insert_setting(tx, &retention_key);
  setting->value = arena_printf(tx_arena(tx), "%lld", (long long)tx_config(tx)->audit_retention_ms);
  return FF_OK;
}

const struct op_code op_code_save_audit_retention = {0, NULL, NULL, save_run};
