/*
 * How long a requirement set stays in the registry (S-57): see set_keep.h.
 */
#include "op/claim/set_keep.h"

#include "op/limit/queue.h"

static struct requirement_set set_key(struct ff_str lane_id, struct ff_str required) {
  return (struct requirement_set){.lane_id = lane_id, .required_capabilities = required};
}

/* ---- a run starts waiting ---- */

enum ff_rc set_keep(struct tx *tx, struct ff_str lane_id, struct ff_str required) {
  struct requirement_set key = set_key(lane_id, required);
  const struct requirement_set *read = NULL;
  int64_t now = tx_now(tx);
  TRY(tx_get_requirement_set(tx, &key, &read));
  if (read && read->kept_until > add_saturating(now, SET_KEPT_MS / 2)) {
    tx_valid_before(tx, now + SET_KEPT_MS / 4); /* a sweep must see this commit */
    return FF_OK;
  }
  struct requirement_set *set =
      read ? tx_edit_requirement_set(tx, read) : tx_insert_requirement_set(tx, &key);
  if (!read) set->registered_at = now;
  set->kept_until = add_saturating(now, SET_KEPT_MS);
  return FF_OK;
}

enum ff_rc set_follow(struct tx *tx, const struct execution *before,
                      const struct execution *after) {
  bool was_waiting =
      before && execution_is_ready(before) && text_equal(before->lane_id, after->lane_id);
  if (was_waiting || (before && !execution_is_ready(after))) return FF_OK;
  return set_keep(tx, after->lane_id, after->required_capabilities);
}

/* ---- list_stale_sets ---- */

static void stale_declare(struct declare *d, const void *args, const void *prep) {
  const struct list_stale_sets_args *a = args;
  (void)prep;
  declare_scan(d, INDEX_requirement_set_expiry, &(struct requirement_set){0}, false, a->limit);
}

static enum ff_rc stale_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct list_stale_sets_args *a = args;
  struct list_stale_sets_result *r = result;
  const struct requirement_set **items =
      ARENA_ARRAY(tx_arena(tx), const struct requirement_set *, a->limit);
  struct tx_scan scan;
  (void)prep, (void)e;
  r->items = items;
  TRY(tx_scan_open(tx, INDEX_requirement_set_expiry, &(struct requirement_set){0}, false, a->limit,
                   &scan));
  while (r->count < a->limit) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct requirement_set *set = record;
    if (!set || set->kept_until > tx_now(tx)) break;
    items[r->count++] = set;
  }
  return FF_OK;
}

const struct op_code op_code_list_stale_sets = {0, NULL, stale_declare, stale_run};

/* ---- drop_set ---- */

/* Avoids the index that claims use, because a store may omit runs from it that a concurrent claim is examining. An
 * unreadable row counts as eligible. */
static enum ff_rc has_eligible(struct tx *tx, const struct drop_set_args *a, bool *any) {
  struct execution from = {.lane_id = a->lane_id,
                           .required_capabilities = a->required,
                           .priority = INT32_MAX,
                           .created_at = INT64_MIN};
  struct tx_scan scan;
  const void *record = NULL;
  enum ff_rc rc = tx_scan_open(tx, INDEX_execution_eligible_all, &from, true, 1, &scan);
  if (rc == FF_OK) rc = tx_scan_next(&scan, &record);
  const struct execution *x = record;
  *any = rc == FF_UNREADABLE || (x && text_equal(x->lane_id, a->lane_id) &&
                                 text_equal(x->required_capabilities, a->required));
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

static enum ff_rc drop_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct drop_set_args *a = args;
  struct drop_set_result *r = result;
  struct requirement_set key = set_key(a->lane_id, a->required);
  const struct requirement_set *set = NULL;
  enum queues_left queues;
  bool eligible;
  (void)prep, (void)e;
  enum ff_rc worst = tx_get_requirement_set(tx, &key, &set);
  tx_note(has_eligible(tx, a, &eligible), &worst);
  tx_note(queues_prune(tx, a->lane_id, a->required, &queues), &worst);
  TRY(worst);
  r->outcome = set ? FF_outcome_not_due : FF_outcome_not_found;
  if (!set || set->kept_until > tx_now(tx)) return FF_OK;
  if (eligible || queues == QUEUES_WITH_WORK) return set_keep(tx, a->lane_id, a->required);
  if (queues == QUEUES_UNSEEN) return FF_OK; /* still due */
  tx_delete_requirement_set(tx, set);
  r->outcome = FF_outcome_purged;
  return FF_OK;
}

const struct op_code op_code_drop_set = {0, NULL, NULL, drop_run};
