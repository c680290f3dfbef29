/*
 * Limits as list_limits reports them.
 */
#ifndef OP_LIMIT_LIMIT_LIST_H
#define OP_LIMIT_LIMIT_LIST_H

#include "flowfabric/limit.h"
#include "op/limit/limit.h"

/* Reports the effective bounds, which a key may inherit from `name:*`. */
enum ff_rc limit_view(struct tx *, const struct named_limit *, struct ff_limit *) MUST_USE;

#endif
