/*
 * When the engine ends an attempt that has used up its timeout.
 */
#ifndef OP_EXECUTION_ATTEMPT_TIMEOUT_H
#define OP_EXECUTION_ATTEMPT_TIMEOUT_H

#include "op/routing_grace.h"

enum {
  TIMEOUT_OUTAGE_MIN_MS = 2000, /* shorter stalls are common on a busy machine */
  TIMEOUT_REPORT_MS = 2000,     /* for a worker to repeat its report once the outage is over */
  TIMEOUT_GRACE_MAX_MS = 30000,
};

/* A worker that finished in time can't report that during an outage. It gets as long as for renewing its lease.
 * The execution must be active, and have a timeout. */
static inline int64_t attempt_times_out_at(const struct tx *tx, const struct execution *x) {
  int64_t outage_ended_at = tx_standstill_ended_at(tx, TIMEOUT_OUTAGE_MIN_MS);
  bool was_blocked = outage_ended_at > x->lease_acquired_at &&
                     x->attempt_timeout_at < outage_ended_at + TIMEOUT_REPORT_MS;
  if (x->ownership_state != FF_ownership_state_leased || !was_blocked) return x->attempt_timeout_at;
  int64_t grace_ms = (x->lease_expires_at - x->lease_last_renewed_at) / 3;
  if (grace_ms > TIMEOUT_GRACE_MAX_MS) grace_ms = TIMEOUT_GRACE_MAX_MS;
  int64_t at = routing_grace_ends_at(tx, x->lease_last_renewed_at, x->lease_expires_at);
  if (at < outage_ended_at + grace_ms) at = outage_ended_at + grace_ms;
  return at > x->attempt_timeout_at ? at : x->attempt_timeout_at;
}

#endif
