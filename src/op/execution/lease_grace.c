/*
 * See lease_grace.h.
 */
#include "op/execution/lease_grace.h"

#include "op/tx/overlay_impl.h"
#include "op/tx/routing_grace.h"

/* Workers renew every third of a lease. */
static int64_t renewal_interval_ms(const struct execution *x) {
  return (x->lease_expires_at - x->lease_last_renewed_at) / 3;
}

/* A standstill counts if it lasted for at least half of a renewal interval. */
static int64_t end_after_standstills(const struct tx *tx, const struct execution *x) {
  int64_t interval_ms = renewal_interval_ms(x);
  int64_t awake_from = tx_standstill_ended_at(tx, interval_ms / 2);
  if (!awake_from) return x->lease_expires_at;
  int64_t had_a_chance_at = add_saturating(awake_from, interval_ms);
  int64_t routed_at = routing_grace_ends_at(tx, x->lease_last_renewed_at, x->lease_expires_at);
  if (routed_at > had_a_chance_at) had_a_chance_at = routed_at;
  return x->lease_expires_at > had_a_chance_at ? x->lease_expires_at : had_a_chance_at;
}

/* A renewal moves the expiry past the recorded time, even at an engine that doesn't know the field. */
static bool has_recorded_grace(const struct execution *x) {
  return x->lease_grace_from >= x->lease_expires_at;
}

/* Returns 0 if the lease gets no grace period from this engine's start. */
static int64_t start_grace_ends_at(const struct tx *tx, const struct execution *x) {
  struct standstill unseen = tx->overlay->time.before_open;
  int64_t interval_ms = renewal_interval_ms(x), from = unseen.ended_at;
  if (!from || unseen.duration_ms < interval_ms / 2) return 0;
  if (has_recorded_grace(x) && x->lease_grace_from < from) from = x->lease_grace_from;
  return from + interval_ms;
}

int64_t lease_over_at(const struct tx *tx, const struct execution *x) {
  int64_t at = end_after_standstills(tx, x), after_start = start_grace_ends_at(tx, x);
  return after_start > at ? after_start : at;
}

int64_t lease_overdue_at(const struct tx *tx, const struct execution *x) {
  return has_recorded_grace(x) ? lease_over_at(tx, x) : end_after_standstills(tx, x);
}

bool lease_has_unrecorded_grace(const struct tx *tx, const struct execution *x) {
  return x->ownership_state == FF_ownership_state_leased && lease_is_overdue(tx, x) &&
         !lease_is_over(tx, x);
}

void lease_record_grace(struct tx *tx, const struct execution *x) {
  if (lease_has_unrecorded_grace(tx, x)) tx_edit_execution(tx, x)->lease_grace_from = tx_now(tx);
}
