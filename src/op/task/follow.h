/*
 * Makes a run follow its task's current queue and limits, unless its submitter chose others (TK-22, TK-23).
 *
 * A deploy records what it has changed in the task (op/worker/task_changes.h), and follow_backlog.h then visits the
 * task's runs. A claim also checks the limits of each run that it meets, so a new limit applies at once. Operations
 * that can't change a run yet set execution.follows_task, and the hook calls task_follow_staged later.
 */
#ifndef OP_TASK_FOLLOW_H
#define OP_TASK_FOLLOW_H

#include "op/execution/execution.h"

/* A submission that races with a deploy can read the old definition, and commit this much later. */
enum { TASK_CHANGE_RACE_MS = 5000 };

/* When the last worker left a queue that the task used to have. 0 if it isn't such a queue, or still has a worker. */
int64_t task_left_queue_at(const struct registered_task *, struct ff_str queue);
/* Whether the run has not started, and is older than the task's current limits. */
bool task_limits_may_be_outdated(const struct registered_task *, const struct execution *);

/* Replaces the limits of such a run if they differ. */
enum ff_rc task_follow_limits(struct tx *, const struct registered_task *,
                              const struct execution *read, bool *has_changed) MUST_USE;
/* Requests the records that task_follow_limits will read. */
void task_follow_prefetch(struct tx *, const struct registered_task *, const struct execution *);
/* Replaces the queue and the limits of a stored run. A run that has a lease or a grant is only marked. */
enum ff_rc task_follow(struct tx *, const struct registered_task *,
                       const struct execution *read) MUST_USE;
/* For a marked or retried run at the end of an operation. `before` is NULL for a new run. *run may be replaced. */
enum ff_rc task_follow_staged(struct tx *, const struct execution *before,
                              struct execution **run) MUST_USE;

#endif
