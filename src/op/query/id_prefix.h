/*
 * The start of a run's ID, as a person types it.
 */
#ifndef OP_QUERY_ID_PREFIX_H
#define OP_QUERY_ID_PREFIX_H

#include "op/execution/read.h"

struct id_prefix {
  int64_t partition; /* -1 = any */
  struct uuid least;
  size_t digits;
};

/* `7.01a2a08b-8d`, `{fp:7}:01a2a08b-8d` or `01a2a08b-8d`. False for any other text. */
bool id_prefix_parse(struct ff_str, uint32_t partitions, struct id_prefix *);
bool id_prefix_matches(const struct id_prefix *, const struct execution *);

#endif
