/*
 * A standalone server reaches its store before its workers reach the server. After a start or an outage, health checks
 * must succeed, and the new routes must spread. Until then, a missing renewal doesn't show that a worker has failed.
 */
#include "op/tx/routing_grace.h"

#include "op/tx/overlay_impl.h"

enum {
  UNROUTED_AFTER_MS =
      5000, /* shorter stalls can be frequent, and would keep postponing the recovery of runs */
  GRACE_MAX_MS = 30000,
};

int64_t routing_grace_ends_at(const struct tx *tx, int64_t renewed_at, int64_t expires_at) {
  bool is_standalone_server = tx->overlay->time.downtime.ended_at != 0;
  if (!is_standalone_server) return 0;
  int64_t ready_at = tx_standstill_ended_at(tx, UNROUTED_AFTER_MS);
  if (renewed_at >= ready_at) return 0; /* the worker has reached a server since then */
  int64_t lease_ms = expires_at - renewed_at;
  return add_saturating(ready_at, lease_ms < GRACE_MAX_MS / 2 ? 2 * lease_ms : GRACE_MAX_MS);
}
