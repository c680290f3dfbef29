/*
 * The former leases of a run whose workers may still be calling steps.
 *
 * execution.unsettled has a line for each of them, with the lease's epoch and the time at which undos stop waiting for
 * its worker. A call can outlive several later leases, for example if the run sleeps after a step has timed out.
 */
#ifndef OP_EXECUTION_SETTLE_H
#define OP_EXECUTION_SETTLE_H

#include "op/execution/execution.h"

/* 0 if the lease has settled. */
int64_t lease_settles_at(const struct execution *, uint64_t epoch);
/* Replaces the time of one lease, and drops all times that have passed. */
void lease_set_settles_at(struct tx *, struct execution *, uint64_t epoch, int64_t at);
bool execution_is_settled(const struct tx *, const struct execution *);

#endif
