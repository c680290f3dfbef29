/*
 * See attempt_timeout.h.
 */
#include "op/execution/attempt_timeout.h"

#include "op/execution/lease_grace.h"
#include "op/tx/overlay_impl.h"
#include "op/tx/routing_grace.h"

enum {
  TIMEOUT_OUTAGE_MIN_MS = 2000, /* shorter stalls are common on a busy machine */
  TIMEOUT_REPORT_MS = 2000,     /* for a worker to repeat its report once the outage is over */
  TIMEOUT_GRACE_MAX_MS = 30000,
};

/* Returns 0 if an outage that ended at this time can't have blocked the attempt's result. */
static int64_t grace_ends_at(const struct execution *x, int64_t outage_ended_at) {
  if (outage_ended_at <= x->lease_acquired_at) return 0;
  if (x->attempt_timeout_at >= outage_ended_at + TIMEOUT_REPORT_MS) return 0;
  int64_t grace_ms = (x->lease_expires_at - x->lease_last_renewed_at) / 3;
  return outage_ended_at + (grace_ms < TIMEOUT_GRACE_MAX_MS ? grace_ms : TIMEOUT_GRACE_MAX_MS);
}

static int64_t later(int64_t a, int64_t b) { return a > b ? a : b; }

int64_t attempt_times_out_at(const struct tx *tx, const struct execution *x) {
  if (x->ownership_state != FF_ownership_state_leased) return x->attempt_timeout_at;
  int64_t at = grace_ends_at(x, tx_standstill_ended_at(tx, TIMEOUT_OUTAGE_MIN_MS));
  if (at) at = later(at, routing_grace_ends_at(tx, x->lease_last_renewed_at, x->lease_expires_at));
  /* An outage may have preceded this engine's start. A hanging attempt must time out before it loses its lease. */
  int64_t after_start = grace_ends_at(x, tx->overlay->time.before_open.ended_at);
  int64_t over_at = lease_over_at(tx, x);
  if (after_start >= over_at) after_start = over_at - 1;
  return later(x->attempt_timeout_at, later(at, after_start));
}
