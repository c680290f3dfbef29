/*
 * Which steps a retry of a finished run clears. Planning only reads, and replay_steps carries a plan out.
 * family_plan.h combines the plans of a run and its descendants.
 */
#ifndef OP_RETRY_RETRY_PLAN_H
#define OP_RETRY_RETRY_PLAN_H

#include "op/step/phase.h"

#include "flowfabric/lifecycle.h"

enum step_fate {
  STEP_STAYS,
  STEP_RETRIED,  /* deleted because it did not succeed; its child resumes */
  STEP_REPEATED, /* deleted on request; its child starts over if it has completed */
  STEP_REDONE    /* deleted because it was undone; its child is replaced */
};

/* The bits of execution.retry_mode, with which the children of a retried run are resumed. */
enum { RETRY_MODE_FAILED_STEPS = 1, RETRY_MODE_CAUSE = 2 };

struct retry_request {
  struct ff_replay_execution_args args;
  bool by_parent; /* the run is a child that its retried parent starts again */
  bool revokes;   /* that parent has dropped its cancellation request */
  bool is_revival; /* the run is a skipped member of a flow, and its dependency is being retried */
  bool retries_cause; /* after a handled failure, retry the step that ended the run if it was the last */
};
static inline struct retry_request retry_request_of_parent(uint8_t phase_flags, uint8_t mode) {
  return (struct retry_request){.args.force = phase_flags & RUN_WAS_FORCED,
                                .args.failed_steps = mode & RETRY_MODE_FAILED_STEPS,
                                .retries_cause = mode & RETRY_MODE_CAUSE,
                                .by_parent = true,
                                .revokes = phase_flags & RUN_WAS_REVOKED};
}

/* The options to suggest if a retry is rejected because the run continued after a failed step. */
struct retry_suggestion {
  struct ff_step_name from, alternative; /* for from_step and from_key */
  bool prefers_failed_steps;
  bool needs_fresh; /* cleanup steps ran, and may have undone the earlier ones */
};

struct retry_plan {
  struct retry_request request;
  struct run_phase phase;
  struct step_list steps;
  uint8_t *fates;      /* enum step_fate, for each step */
  bool keeps_request;  /* the run stays asked to cancel, and resumes its cleanup */
  uint8_t phase_flags, retry_mode; /* of the run after the retry */
  struct ff_run_warnings warnings;
  struct retry_suggestion suggestion; /* set with an error */
};

/* Whether the run has finished and has manual retries left. */
enum ff_rc retry_check_limit(const struct execution *, bool force, struct ff_error *) MUST_USE;
enum ff_rc retry_plan_make(struct tx *, const struct execution *, const struct retry_request *,
                           struct retry_plan *, struct ff_error *) MUST_USE;
/* The last part of that function (retry_warnings.c). */
void retry_plan_add_warnings(struct tx *, const struct execution *, struct retry_plan *);

#endif
