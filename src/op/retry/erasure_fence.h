/*
 * Orders a retry and the erasure of an ancestor, which can take many commits to hide all descendants.
 */
#ifndef OP_RETRY_ERASURE_FENCE_H
#define OP_RETRY_ERASURE_FENCE_H

#include "op/tx/tx.h"

/* Fails with execution_not_found if an ancestor is being erased. Otherwise writes the finished
 * ancestors, so that an erasure which has already checked this run checks it again. A deeply nested
 * run fails with replay_not_allowed during any erasure in its family. */
enum ff_rc erasure_fence_retry(struct tx *, const struct execution *, struct ff_error *) MUST_USE;

#endif
