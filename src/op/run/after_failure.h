/*
 * The handler that runs after a run has failed, timed out or been cancelled.
 *
 * The commit that ends the run creates a run of the task NAME.after_failure in the same partition, so no worker has to
 * be alive then. execution.after_failure_id names that handler until the run is retried.
 */
#ifndef OP_RUN_AFTER_FAILURE_H
#define OP_RUN_AFTER_FAILURE_H

#include "op/step/open_steps.h"

#define AFTER_FAILURE_SUFFIX ".after_failure"

struct after_failure {
  struct ff_str task; /* absent = there is no handler */
  struct ff_bytes input;
  struct step_list steps;
};

/* Reads what after_failure_start needs. Call it before the run's steps are changed. */
enum ff_rc after_failure_load(struct tx *, const struct execution *, enum ff_terminal_outcome,
                              struct after_failure *) MUST_USE;
/* The run has just ended. */
enum ff_rc after_failure_start(struct tx *, struct execution *,
                               const struct after_failure *) MUST_USE;
/* Whether the run has a handler that has not finished. */
enum ff_rc after_failure_is_pending(struct tx *, const struct execution *, bool *) MUST_USE;
/* Fails with replay_not_allowed while it has. */
enum ff_rc after_failure_check_retry(struct tx *, const struct execution *,
                                     struct ff_error *) MUST_USE;

#endif
