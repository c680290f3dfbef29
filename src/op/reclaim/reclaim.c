/*
 * The checks and effects that every way of reclaiming a lost lease shares.
 */
#include "op/reclaim/reclaim.h"

#include "op/flow/cancel.h"

static const struct ff_str absent;

bool lease_is_due(const struct tx *tx, const struct execution *x) {
  return x->ownership_state == FF_ownership_state_leased && lease_is_over(tx, x);
}

struct ff_str unreclaimable_state(const struct execution *x) {
  if (x->ownership_state == FF_ownership_state_leased) return TEXT_LIT("leased");
  return ff_text(ff_word(FF_WORD_public_state, execution_public_state(x)));
}

enum ff_rc reclaim_begin(struct tx *tx, const struct execution **x, struct ff_str *obstacle) {
  bool cancelled = false;
  if (lease_is_due(tx, *x)) {
    struct execution *marked = tx_edit_execution(tx, *x);
    lease_mark_expired(tx, marked);
    *x = marked;
  }
  if (!lease_is_lost(*x)) {
    lease_record_grace(tx, *x);
    *obstacle = unreclaimable_state(*x);
    return FF_OK;
  }
  TRY(flow_cancel_deserted(tx, *x, &cancelled));
  if (cancelled) *obstacle = TEXT_LIT("flow_cancelled");
  return FF_OK;
}

enum ff_rc reclaim_fail_at_cap(struct tx *tx, struct execution *x) {
  const struct ff_str reason = TEXT_LIT("max_reclaims_exceeded");
  attempt_end(tx, x, FF_attempt_lifecycle_interrupted_reclaimed, reason, absent);
  x->failure_reason = reason;
  x->failure_category = absent;
  receipt_erase(x);
  struct event *event = lease_release(tx, x, reason, FF_revoked_by_reconciler);
  return execution_terminate(tx, x, FF_terminal_outcome_failed,
                             FF_attempt_lifecycle_interrupted_reclaimed, event);
}
