/*
 * The caller of an operation (base/caller.h).
 */
#ifndef OP_ACCESS_ACCESS_H
#define OP_ACCESS_ACCESS_H

#include "base/caller.h"
#include "op/tx.h"

const struct caller *tx_caller(const struct tx *);
/* A copy in the transaction's arena, so that it can be stored in a record. */
static inline struct ff_str tx_actor(struct tx *tx) {
  return arena_text(tx_arena(tx), caller_actor(tx_caller(tx)));
}

#endif
