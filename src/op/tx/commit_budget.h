/*
 * The budget of a background commit. Other writes, such as heartbeats, wait while a commit runs.
 *
 * The executor applies the budget between the requests of an internal call, and runs the remaining
 * requests in later commits. An operation that can write any number of rows applies it to itself with
 * tx_is_full. Both check it after an item, so every commit makes progress.
 */
#ifndef OP_TX_COMMIT_BUDGET_H
#define OP_TX_COMMIT_BUDGET_H

#include "op/tx/tx.h"

enum { COMMIT_ROWS = 1500, COMMIT_BYTES = 4 << 20, COMMIT_SCANNED_ROWS = 10000 };

struct commit_cost {
  uint64_t rows, bytes;  /* inserted, updated or deleted */
  uint64_t scanned_rows; /* read from ranges, or requested for the next round of loading */
};

static inline void commit_cost_add(struct commit_cost *sum, struct commit_cost cost) {
  sum->rows += cost.rows;
  sum->bytes += cost.bytes;
  sum->scanned_rows += cost.scanned_rows;
}

static inline bool commit_is_full(struct commit_cost cost) {
  return cost.rows >= COMMIT_ROWS || cost.bytes >= COMMIT_BYTES ||
         cost.scanned_rows >= COMMIT_SCANNED_ROWS;
}

struct commit_cost tx_cost(struct tx *);
/* Whether this operation's own writes fill a commit. The result is the same on every store. */
bool tx_is_full(struct tx *);

#endif
