/*
 * The arguments that drain_sibling_cancel_group and reconcile_sibling_cancel_group share.
 */
#ifndef OP_TRAIT_REPAIR_REPAIR_H
#define OP_TRAIT_REPAIR_REPAIR_H

#include "op/flow/cascade.h"

struct sibling_group {
  struct flow_id flow;
  struct exec_id downstream;
};
enum ff_rc sibling_group_parse(const struct op_config *,
                               const struct ff_drain_sibling_cancel_group_args *,
                               struct sibling_group *, struct ff_error *) MUST_USE;
struct uuid uuid_before(struct uuid id);

#endif
