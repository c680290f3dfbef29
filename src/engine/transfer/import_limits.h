/*
 * Limits and queues of executions that are brought into another store: there they count, and are found by claims.
 */
#ifndef ENGINE_TRANSFER_IMPORT_LIMITS_H
#define ENGINE_TRANSFER_IMPORT_LIMITS_H

#include "engine/transfer/transfer.h"
#include "op/execution/execution.h"

/* Before the execution is there: the queues it waits in, as if no claim had looked into them. Repeating it does no
 * harm. Nobody else may be at work on the store. */
enum ff_rc import_queues(struct transfer_side *, struct arena *, const struct execution *,
                         struct ff_error *) MUST_USE;
/* Before a step is there: the limit that throttles it, if any, looks at its line. Repeating it does no harm. */
enum ff_rc import_throttled_step(struct transfer_side *, struct arena *, const struct step *,
                                 struct ff_error *) MUST_USE;
/* Once it is there: the places it takes. */
enum ff_rc import_places(struct transfer_side *, struct arena *, const struct execution *,
                         struct ff_error *) MUST_USE;

#endif
