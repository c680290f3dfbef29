/*
 * The queues and tasks of a worker's claim, indexed once for all the batches in which the claim runs.
 */
#ifndef OP_CLAIM_NAMES_H
#define OP_CLAIM_NAMES_H

#include "op/claim/name_table.h"
#include "op/op.h"

/* The prep of acquire. It refers to names only by their positions in the arguments. It is zero for low-level claims. */
struct claim_names {
  struct name_table queues, tasks;
  uint64_t identity;      /* a hash of the queues, tasks and capabilities, in any order */
  const uint32_t *sorted; /* the distinct queues, by name */
  uint32_t distinct_queues;
};

struct claim_names claim_names_prepare(const struct acquire_args *, struct arena *);
struct claim_names claim_names_copy(const struct claim_names *, struct arena *);

#endif
