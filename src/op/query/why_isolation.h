/*
 * The part of `why` that explains isolation after worker crashes (op/claim/isolation.h).
 */
#ifndef OP_QUERY_WHY_ISOLATION_H
#define OP_QUERY_WHY_ISOLATION_H

#include "flowfabric/why.h"
#include "op/execution/execution.h"

/* Changes the sentence if the run is isolated, waits for that, or waits behind such a run. */
enum ff_rc mention_isolation(struct tx *, const struct execution *,
                             struct ff_why_result *) MUST_USE;

#endif
