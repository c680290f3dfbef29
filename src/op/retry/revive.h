/*
 * Restarts the members of a flow that were skipped because of a member that is being retried (FL-10, FL-11).
 */
#ifndef OP_RETRY_REVIVE_H
#define OP_RETRY_REVIVE_H

#include "op/flow/graph.h"

/* In an order in which each member's dependencies can be met once the earlier members have restarted. */
struct revival {
  const struct execution **members;
  uint32_t count;
};

/* Only reads. Call it before the retry of `retried` is staged. */
enum ff_rc revival_plan(struct tx *, const struct execution *retried, struct revival *) MUST_USE;
/* Call it after that retry is staged. `by` is the name to record in the events. */
enum ff_rc revival_carry_out(struct tx *, const struct revival *, struct ff_str by,
                             struct ff_error *) MUST_USE;

#endif
