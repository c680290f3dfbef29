/*
 * Makes imported runs count against their limits, and adds them to the admission tree so that claims find them.
 */
#ifndef ENGINE_TRANSFER_IMPORT_LIMITS_H
#define ENGINE_TRANSFER_IMPORT_LIMITS_H

#include "engine/transfer/transfer.h"
#include "op/execution/execution.h"

/* Call before the run is imported. Writes its nodes as if no claim had visited them. Idempotent. No
 * other process may be using the store. */
enum ff_rc import_queues(struct transfer_side *, struct arena *, const struct execution *,
                         struct ff_error *) MUST_USE;
/* Call before a step is imported. Makes the limit that throttles it, if any, check its waiting steps. Idempotent. */
enum ff_rc import_throttled_step(struct transfer_side *, struct arena *, const struct step *,
                                 struct ff_error *) MUST_USE;
/* Call after the run is imported. Counts the slots that it holds. */
enum ff_rc import_places(struct transfer_side *, struct arena *, const struct execution *,
                         struct ff_error *) MUST_USE;

#endif
