/*
 * Keeps the step idempotency keys of two runs apart if the runs have the same ID.
 *
 * An ID that derives from an SQL submission's key or from a schedule's time can return after its run has been deleted.
 * Step keys and the IDs of children depend on the ID and the generation, by a formula that workers know. Such a run
 * therefore starts in a generation that counts seconds, and retention keeps the run until the clock has passed its last
 * generation. To an older engine, it looks like a run after a fresh retry. For erasure, see op/create/reused_id.h.
 */
#ifndef OP_EXECUTION_GENERATION_H
#define OP_EXECUTION_GENERATION_H

#include "op/execution/execution.h"

#define GENERATION_EPOCH_MS INT64_C(1577836800000) /* 2020-01-01 */
#define GENERATION_CYCLE_S 2000000000 /* 63 years; the top bit must stay free for CHILD_CLEARED */

static inline uint32_t generation_at(int64_t at) {
  if (at < GENERATION_EPOCH_MS) return 0;
  return (uint32_t)((at - GENERATION_EPOCH_MS) / 1000 % GENERATION_CYCLE_S);
}

static inline bool generation_is_first(const struct execution *x) {
  return !x->generation || x->generation == generation_at(x->created_at);
}

/* The time from which a new run with this ID starts in a later generation; 0 if the ID can't return. */
static inline int64_t generation_passes_at(const struct execution *x) {
  uint32_t first = generation_at(x->created_at);
  if (!first || x->generation < first) return 0;
  return (x->created_at / 1000 + (x->generation - first) + 1) * 1000;
}

#endif
