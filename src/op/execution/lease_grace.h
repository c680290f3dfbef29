/*
 * When a lease that has not been renewed ends. That is its expiry, unless its worker may have been unable to renew.
 * The worker then gets a grace period of one renewal interval.
 *
 * An engine knows the standstills that it has seen (store/time.h), but not whether an outage preceded its start. So its
 * start begins a grace period too. The run records the first one in `lease_grace_from`, which keeps a series of
 * short-lived engines from postponing its recovery. Each renewal entitles the lease to another such period.
 */
#ifndef OP_EXECUTION_LEASE_GRACE_H
#define OP_EXECUTION_LEASE_GRACE_H

#include "op/tx/tx.h"

int64_t lease_over_at(const struct tx *, const struct execution *);
static inline bool lease_is_over(const struct tx *tx, const struct execution *x) {
  return tx_now(tx) >= lease_over_at(tx, x);
}

/* lease_over_at for reports. It ignores an unrecorded grace period, because the engine of an `ff` command has always
 * just started, and would never report a lease as expired. */
int64_t lease_overdue_at(const struct tx *, const struct execution *);
static inline bool lease_is_overdue(const struct tx *tx, const struct execution *x) {
  return tx_now(tx) >= lease_overdue_at(tx, x);
}

/* Whether only this engine's start keeps the lease valid, and the run doesn't record that yet. */
bool lease_has_unrecorded_grace(const struct tx *, const struct execution *);
/* Records such a grace period, if there is one. */
void lease_record_grace(struct tx *, const struct execution *);

#endif
