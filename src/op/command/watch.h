/*
 * What the engine needs in order to decide when worker_events checks again.
 */
#ifndef OP_COMMAND_WATCH_H
#define OP_COMMAND_WATCH_H

#include "op/execution/execution.h"

/* Checks the arguments and decodes one lease for each run. An invalid handle gives a lease_epoch of 0. */
enum ff_rc watch_decode(const struct op_config *, const struct worker_events_args *, struct arena *,
                        struct handle_body **leases, struct ff_error *) MUST_USE;
/* False if a check of the run in this state would find nothing. */
bool watch_may_have_events(const struct watched_run *, uint64_t lease_epoch,
                           const struct execution *);

#endif
