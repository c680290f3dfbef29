/*
 * Decides whether a retry takes place, and what it does to the run and its descendants. Planning only reads.
 * preview_retry shows the plan and replay_execution carries it out, so the two cannot disagree.
 */
#ifndef OP_RETRY_FAMILY_PLAN_H
#define OP_RETRY_FAMILY_PLAN_H

#include "op/retry/retry_plan.h"

enum retry_outcome { RETRY_PROCEEDS, RETRY_SKIPPED, RETRY_REJECTED };

/* What start_child does when the task function reaches a cleared step again (child_resume.c). */
enum child_fate {
  CHILD_REPEATS, /* also for a step without a child, and for a child beyond the plan's limits */
  CHILD_IS_KEPT,
  CHILD_RESUMES
};

struct planned_run {
  const struct execution *x;
  uint32_t depth;
  struct retry_plan plan;
  uint8_t *child_fates; /* enum child_fate, for each step of the plan; NULL if the run is blocked */
  struct ff_str reason; /* why a child is blocked, or why the retried run needs `fresh` */
  struct planned_run *next; /* breadth first */
};

struct family_plan {
  enum retry_outcome outcome;
  const char *reason;    /* of a skip or rejection */
  struct ff_error error; /* that replay_execution then returns */
  bool is_replaced, is_truncated;
  /* If the retry needs an option, the plan is the one with that option. A skip has no plan. */
  struct retry_suggestion suggestion;
  struct planned_run root;
};

/* Fails if there is no plan to show, for example because the run is unfinished. */
enum ff_rc family_plan_make(struct tx *, const struct execution *,
                            const struct ff_replay_execution_args *, struct family_plan *,
                            struct ff_error *) MUST_USE;

#endif
