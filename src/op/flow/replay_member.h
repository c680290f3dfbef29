/*
 * What the replay of a flow's member does to its flow.
 */
#ifndef OP_FLOW_REPLAY_MEMBER_H
#define OP_FLOW_REPLAY_MEMBER_H

#include "op/flow/cascade.h"

struct member_replay {
  bool skipped_branch;   /* it waits for its dependencies again, or would have */
  bool blocked;          /* it does wait */
  uint32_t unsatisfied;  /* edges it waits for */
  uint32_t groups_reset; /* 0, 1 */
};
/* x is the record as it ended. Refuses members of cancelled flows: flow_already_terminal. Stages
 * everything but the execution. With keeps_failures, its group still counts the dependencies that have failed, instead
 * of waiting for their next outcome. FF_MISS. */
enum ff_rc replay_member(struct tx *, const struct execution *x, bool keeps_failures,
                         struct member_replay *, struct ff_error *) MUST_USE;

#endif
