/*
 * The warnings of `why` about a run that low-level claims can overtake without bound.
 */
#ifndef OP_QUERY_UNFAIR_WAIT_H
#define OP_QUERY_UNFAIR_WAIT_H

#include "op/tx/tx.h"

/* Appends the cause and its remedy to the sentence of a ready run, if there is such a cause. */
enum ff_rc mention_unfair_wait(struct tx *, const struct execution *,
                               struct ff_str *sentence) MUST_USE;

#endif
