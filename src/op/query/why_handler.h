/*
 * What `why` reports about failure handlers.
 */
#ifndef OP_QUERY_WHY_HANDLER_H
#define OP_QUERY_WHY_HANDLER_H

#include "op/tx/tx.h"

#include "flowfabric/why.h"

/* Amends the sentence of a handler. For a run that has a handler, sets *blocker to its ID and status. */
enum ff_rc mention_failure_handler(struct tx *, const struct execution *, struct ff_str *sentence,
                                   struct ff_blocker *blocker) MUST_USE;

#endif
