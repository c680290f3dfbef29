/*
 * Iterates over runs in order of their due time, by merging the due index's ranges, one for each phase.
 */
#ifndef OP_DUE_WALK_H
#define OP_DUE_WALK_H

#include "op/execution/execution.h"

enum { DUE_ALL = 0xff }; /* a bit mask of phases */

struct due_walk {
  uint32_t phases;
  struct tx_scan scans[FF_lifecycle_phase_COUNT];
  const struct execution *next[FF_lifecycle_phase_COUNT];
};

/* The walk starts after the next_due_at, partition and id of `from`, or at the beginning if `after` is false. */
void declare_due(struct declare *, uint32_t phases, const struct execution *from, bool after,
                 uint32_t expect);
/* Lets the walk omit the runs that are due after `until`. Only for reads. */
void declare_due_until(struct declare *, uint32_t phases, const struct execution *from, bool after,
                       int64_t until);
enum ff_rc due_open(struct tx *, uint32_t phases, const struct execution *from, bool after,
                    uint32_t expect, struct due_walk *) MUST_USE;
/* Returns NULL at the end. */
enum ff_rc due_next(struct due_walk *, const struct execution **) MUST_USE;

#endif
