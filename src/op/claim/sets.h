/*
 * Finds the requirement sets of a lane that a claim or a listing must examine.
 *
 * A lane may have a set for each host or session of the last few hours (set_keep.h), so these functions avoid reading
 * all of them.
 */
#ifndef OP_CLAIM_SETS_H
#define OP_CLAIM_SETS_H

#include "op/execution/execution.h"

/* Called once for each set, except the empty set, which is not registered. */
struct sets_visitor {
  enum ff_rc (*visit)(void *user, struct ff_str required);
  void *user;
};

void sets_declare(struct declare *, struct ff_str lane_id);
/* Visits all sets that a worker satisfies. `capabilities` is sorted CSV. Before it returns FF_MISS, it requests all
 * records that it knows it will need. */
enum ff_rc sets_covered(struct tx *, struct ff_str lane_id, struct ff_str capabilities,
                        struct sets_visitor) MUST_USE;
/* For a listing: visits the sets that have eligible runs, and possibly others. */
enum ff_rc sets_listed(struct tx *, struct ff_str lane_id, struct sets_visitor) MUST_USE;

#endif
