/*
 * Undefined budgets and quotas: see undefined_ids.h.
 */
#include "op/limit/undefined_ids.h"

#include "op/budget/budget.h"
#include "op/limit/admission.h"
#include "op/limit/quota.h"
#include "op/limit/undefined.h"

static bool is_sharded(const struct tx *tx) { return tx_config(tx)->shard_count > 0; }

/* A deleted budget without unbounded_at counts as defined until its row is removed (op/budget/delete.c). */
static bool is_undefined_budget(const struct budget *b) {
  return !b || !(b->created_at || b->unbounded_at || b->next_reset_at);
}

static bool is_undefined_quota(const struct quota *q) {
  return !q || !(q->created_at || q->unbounded_at);
}

static enum ff_rc waits_if(struct tx *tx, bool is_undefined, bool *awaits) {
  bool has_grace = false;
  if (is_undefined) TRY(grace_is_active(tx, &has_grace));
  *awaits = is_undefined && !has_grace;
  return FF_OK;
}

enum ff_rc budget_awaits_definition(struct tx *tx, const struct execution *x, struct uuid budget_id,
                                    bool *awaits) {
  const struct budget *b = NULL;
  *awaits = false;
  if (!x->requires_definitions || is_sharded(tx)) return FF_OK;
  struct budget key = budget_key(tx_config(tx), budget_id);
  TRY(tx_get_budget(tx, &key, &b));
  return waits_if(tx, is_undefined_budget(b), awaits);
}

enum ff_rc quota_awaits_definition(struct tx *tx, const struct execution *x, bool *awaits) {
  const struct quota *q = NULL;
  *awaits = false;
  if (!x->requires_definitions || is_sharded(tx) || uuid_is_nil(x->quota_policy_id)) return FF_OK;
  struct quota key = quota_key(tx_config(tx), x->quota_policy_id);
  TRY(tx_get_quota(tx, &key, &q));
  return waits_if(tx, is_undefined_quota(q), awaits);
}

/* ---- adopting ---- */

static enum ff_rc note_adopted(struct tx *tx, const char *kind, struct uuid id) {
  char text[37];
  uuid_format(id, text);
  return grace_note_adopted(tx, arena_printf(tx_arena(tx), "%s %s", kind, text));
}

static enum ff_rc adopt_budget(struct tx *tx, struct uuid id) {
  struct budget key = budget_key(tx_config(tx), id);
  const struct budget *b = NULL;
  bool has_grace = false;
  TRY(tx_get_budget(tx, &key, &b));
  if (!b || !(b->created_at || b->unbounded_at)) TRY(grace_is_active(tx, &has_grace));
  if (!has_grace) return FF_OK;
  (b ? tx_edit_budget(tx, b) : tx_insert_budget(tx, &key))->unbounded_at = tx_now(tx);
  return note_adopted(tx, "budget", id);
}

static enum ff_rc adopt_quota(struct tx *tx, struct uuid id) {
  struct quota key = quota_key(tx_config(tx), id);
  const struct quota *q = NULL;
  bool has_grace = false;
  TRY(tx_get_quota(tx, &key, &q));
  if (is_undefined_quota(q)) TRY(grace_is_active(tx, &has_grace));
  if (!has_grace) return FF_OK;
  (q ? tx_edit_quota(tx, q) : tx_insert_quota(tx, &key))->unbounded_at = tx_now(tx);
  return note_adopted(tx, "quota", id);
}

enum ff_rc budgets_and_quota_adopt(struct tx *tx, struct ff_str budget_ids, struct uuid quota_id) {
  enum ff_rc worst = FF_OK;
  if (is_sharded(tx)) return FF_OK;
  for (struct uuid id; budget_ids_next(&budget_ids, &id);) tx_note(adopt_budget(tx, id), &worst);
  if (!uuid_is_nil(quota_id)) tx_note(adopt_quota(tx, quota_id), &worst);
  return worst;
}
