/*
 * Which requirement sets of a lane a walk has to look at.
 *
 * A lane may have one for each host or session of the last hours (set_keep.h); what is read here does not grow
 * with them.
 */
#ifndef OP_CLAIM_SETS_H
#define OP_CLAIM_SETS_H

#include "op/execution/execution.h"

/* Is told of each set once; never of the empty one, which is not registered. */
struct sets_visitor {
  enum ff_rc (*visit)(void *user, struct ff_str required);
  void *user;
};

void sets_declare(struct declare *, struct ff_str lane_id);
/* All that a worker covers; capabilities is sorted CSV. FF_MISS only after all that is known to be needed has been
 * asked for. */
enum ff_rc sets_covered(struct tx *, struct ff_str lane_id, struct ff_str capabilities,
                        struct sets_visitor) MUST_USE;
/* For a listing: those that have eligible work, and perhaps others. */
enum ff_rc sets_listed(struct tx *, struct ff_str lane_id, struct sets_visitor) MUST_USE;

#endif
