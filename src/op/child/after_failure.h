/*
 * The handler that runs after a run has failed, timed out or been cancelled.
 *
 * The commit that ends the run creates a run of the task NAME.after_failure in the same partition, so no worker has to
 * be alive then. execution.after_failure_id names that handler until the run is retried.
 *
 * If a run loses a live lease, its worker may still be calling steps until lease_settles_at. The handler is delayed
 * until then. The worker's command `settle` moves that time. A finished run keeps it only if its worker sends that
 * command, and if a handler, which may be that of an ancestor, can wait for it.
 *
 * The handler is also delayed until the run's children have stopped, because a step without `undoes` can reverse their
 * work too. After 30 seconds, it waits only for those whose workers are still stopping them.
 *
 * A task with immediate_after_failure starts its handler at once, and only the undos wait.
 *
 * A worker also sends that command before it ends a lease whose calls are still running, for example after a step's
 * timeout. Such a call may hang, so it delays only the handler's undos and not an alert.
 */
#ifndef OP_CHILD_AFTER_FAILURE_H
#define OP_CHILD_AFTER_FAILURE_H

#include "op/step/open_steps.h"

struct after_failure {
  struct ff_str task;  /* absent = there is no handler */
  struct ff_str queue; /* present if the run overrode its task's queue */
  struct ff_bytes input;
  struct step_list steps;
  struct ff_str outdated_definitions;
  bool worker_settles, is_immediate;
};

/* Reads what after_failure_start needs. Call it before the run's steps are changed. */
enum ff_rc after_failure_load(struct tx *, const struct execution *, enum ff_terminal_outcome,
                              struct after_failure *) MUST_USE;
/* The run has just ended. */
enum ff_rc after_failure_start(struct tx *, struct execution *,
                               const struct after_failure *) MUST_USE;
/* When retention deletes the last of the run's handlers, including those from before a retry. It is
 * 0 if none is stored, and INT64_MAX if one is unfinished. A handler has a copy of the input but no
 * tags, so an erasure by tag reaches it only through the run. */
enum ff_rc after_failure_stored_until(struct tx *, const struct execution *, int64_t *) MUST_USE;
/* The run that a handler handles. Fails if that run has been retried or deleted, or if the caller
 * is not a handler. The error names `field`. */
enum ff_rc after_failure_find_run(struct tx *, const struct execution *handler, const char *field,
                                  const struct execution **, struct ff_error *) MUST_USE;
/* Whether this run is a handler that has not started because steps of its failed run may be running. */
bool after_failure_is_delayed(const struct execution *);
/* Whether the run is cancelled, and its handler or that of an ancestor may undo its steps. A call that was
 * aborted could still take effect after that undo. A handler that starts at once doesn't count. */
enum ff_rc after_failure_awaits_steps(struct tx *, const struct execution *, bool *) MUST_USE;
/* The run has finished or settled, so the delayed handlers of its ancestors check their children again. */
enum ff_rc after_failure_notify_ancestors(struct tx *, const struct execution *) MUST_USE;
/* Sets a lease's time, where 0 means that no step is running, and updates a handler that has not started. */
enum ff_rc after_failure_settle(struct tx *, const struct execution *, uint64_t epoch,
                                int64_t until) MUST_USE;

#endif
