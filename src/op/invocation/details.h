/*
 * The creation time, retries and replay position that every claim reports.
 *
 * execution.replays_before is one more than the `after` of the run's last suspension, or 0.
 * execution.policy_retries saves the claim from reading a policy record: see policy_record.h.
 */
#ifndef OP_INVOCATION_DETAILS_H
#define OP_INVOCATION_DETAILS_H

#include "op/execution/execution.h"

/* `read` is the record of a claimed run from before the claim. */
enum ff_rc claim_details_view(struct tx *, const struct execution *read,
                              struct claimed_run *) MUST_USE;

#endif
