/*
 * The time that a load balancer gets to route workers to a server again, before their leases expire.
 */
#ifndef OP_TX_ROUTING_GRACE_H
#define OP_TX_ROUTING_GRACE_H

#include "op/tx/tx.h"

/* When the grace ends for a lease with these times, or 0 if the lease has none. */
int64_t routing_grace_ends_at(const struct tx *, int64_t renewed_at, int64_t expires_at);

#endif
