/*
 * Chooses the current definition of tasks when a worker arrives or leaves, and makes their settings, queues and
 * schedules follow it.
 *
 * Every task that is looked at is also written. Two commits that each see only one half of a change of workers
 * therefore conflict, and the second is run again.
 */
#ifndef OP_WORKER_DEPLOY_H
#define OP_WORKER_DEPLOY_H

#include "op/task/roster.h"
#include "op/worker/schedules.h"

enum { TASK_DEFINITIONS_KEPT = 32 }; /* a task with fewer has all that it ever had */

/* The stored values of registered_task.dropped. A worker that omits a task may be another service with the same app
 * name, so the task keeps its schedules and `on` subscriptions for a while. */
enum task_drop {
  TASK_IN_APP,
  TASK_DROPPED,  /* the current version of its app omits it, and its triggers are removed */
  TASK_OMITTED,  /* that version omits it, but it has a worker or the app has none */
  TASK_LINGERING /* it has had no worker since its updated_at */
};
enum { TASK_LINGER_MS = 10 * 60000 };

struct deploy {
  struct tx *tx;
  struct roster roster;          /* as it is after the change */
  const struct worker *before;   /* the worker's old record; NULL if it had none */
  const struct worker *after;    /* its new record; NULL if it leaves */
  struct schedule_starts starts; /* those of one task are adjacent */
  bool keeps_schedules;          /* the worker may not change schedules, so its app version is not recorded */
  struct ff_error *error;
  /* Set by deploy_settle. */
  struct schedule_changes schedule_changes;
  struct ff_str gained_events; /* see subscriptions_follow */
  struct ff_str
      unsubscribed; /* the tasks with workers whose `on` another task has taken over, one on each line */
};

/* Records the app version of d->after, and settles the tasks that the worker or its app has or had. The caller has
 * stored the worker's definitions. */
enum ff_rc deploy_settle(struct deploy *d) MUST_USE;
/* For a task that has lingered for TASK_LINGER_MS. */
enum ff_rc deploy_end_lingering(struct tx *, struct ff_str task, struct ff_error *) MUST_USE;
/* A hash of the worker's task definitions. */
struct ff_str worker_version(struct arena *, const struct worker *);
/* For every operation that deletes a worker's record, or its list of tasks. */
enum ff_rc deploy_remove_worker(struct tx *, const struct worker *, struct ff_error *) MUST_USE;

#endif
