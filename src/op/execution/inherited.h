/*
 * The bits of execution.inherited, which are stored. See op/task/inherit.h.
 */
#ifndef OP_EXECUTION_INHERITED_H
#define OP_EXECUTION_INHERITED_H

enum {
  INHERITS_QUEUE = 1,
  INHERITS_DEADLINE = 2,
  INHERITS_LIMITS = 4, /* apart from execution.extra_limits, which has one name on each line */
  INHERITS_SHARE = 8,
  /* A debounced submission replaced the input before or after a fresh retry, so `definition` is a submitter's. */
  INHERITS_RESUBMITTED = 16,
  /* A failure handler whose task_lane is the failed run's queue. Tokens need access to that queue, and its workers
   * can claim the handler in addition to the task's workers. */
  INHERITS_FAILED_QUEUE = 32,
  /* A claim without a request ID, or claim_for_worker, chose the run in this generation. The run can
   * be requeued, because such claims see the admission tree. */
  INHERITS_CLAIM_ORDER = 64,
  /* An edit replaced `definition`. If the run has a policy, POLICY_SUBMITTER has the submitter's. */
  INHERITS_EDITED = 128
};

#endif
