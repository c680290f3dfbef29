/*
 * Lets competing claims sit out the first round of a batch.
 *
 * Other calls on limited runs usually find their first reads in the store's cache, and only then know which limits and
 * nodes they need. If the claims add nothing to that round, it takes no round trip, and the next one loads for all.
 */
#ifndef ENGINE_EXECUTOR_CLAIM_DEFERRAL_H
#define ENGINE_EXECUTOR_CLAIM_DEFERRAL_H

#include "engine/executor/batch.h"

/* Sets batch.defers_claims, once the batch has its calls. */
void claim_deferral_begin(struct batch *);
/* Declares what the request reads in the next round. */
void claim_deferral_declare(struct batch *, const struct request *);
/* Declares the rest for the claims. The first round took `round_us`. */
void claim_deferral_end(struct batch *, int64_t round_us);

#endif
