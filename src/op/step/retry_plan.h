/*
 * Which steps a retry of a finished run clears. Planning only reads. replay_steps carries a plan out, and
 * preview_retry shows it, so the two cannot disagree.
 */
#ifndef OP_STEP_RETRY_PLAN_H
#define OP_STEP_RETRY_PLAN_H

#include "op/step/open_steps.h"

#include "flowfabric/lifecycle.h"

enum step_fate {
  STEP_STAYS,
  STEP_RETRIED, /* deleted because it did not succeed; its child resumes */
  STEP_REPEATED /* deleted on request; its child starts over if it has completed */
};

struct retry_plan {
  struct step_list steps;
  uint8_t *fates; /* enum step_fate, for each step */
  /* Set with an error: the first failed step that the run continued after. */
  const struct step *continued_after;
  /* Set with an error: steps ran after a cancellation request, and may have undone the earlier ones. */
  bool was_cleaned_up;
};

enum ff_rc retry_check_options(const struct ff_replay_execution_args *, struct ff_error *) MUST_USE;
enum ff_rc retry_plan_make(struct tx *, const struct execution *,
                           const struct ff_replay_execution_args *, struct retry_plan *,
                           struct ff_error *) MUST_USE;

#endif
