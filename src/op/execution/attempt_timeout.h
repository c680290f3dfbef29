/*
 * When the engine ends an attempt that has used up its timeout.
 */
#ifndef OP_EXECUTION_ATTEMPT_TIMEOUT_H
#define OP_EXECUTION_ATTEMPT_TIMEOUT_H

#include "op/tx/tx.h"

/* A worker that finished in time can't report that during an outage. It gets as long as for renewing its lease.
 * The execution must be active, and have a timeout. */
int64_t attempt_times_out_at(const struct tx *, const struct execution *);

#endif
