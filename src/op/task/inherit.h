/*
 * Gives a run that continues as new the settings of its task's current definition, except those that the submitter
 * overrode (TK-19).
 *
 * The run's policy shows whether its retries, timeout and retention are overrides. The other settings can also be
 * arguments of the submission, so execution.inherited marks those that came from a definition. An unmarked value stays.
 */
#ifndef OP_TASK_INHERIT_H
#define OP_TASK_INHERIT_H

#include "op/execution/execution.h"
#include "op/execution/inherited.h"

#define POLICY_SUBMITTER "submitter_definition"

/* Call it before an edit replaces the run's input and definition, so that copies and overrides remain distinct. */
enum ff_rc task_remember_submitter(struct tx *, struct execution *, struct ff_error *) MUST_USE;
/* Call it after the new generation has begun and has its input. *run is staged, and may be replaced. `before` is its
 * record from before the operation. */
enum ff_rc task_inherit_current(struct tx *, const struct execution *before, struct execution **run,
                                struct ff_error *) MUST_USE;
/* For a manual retry: takes the current timeout if it is longer, unless the submitter overrode the timeout. */
enum ff_rc task_lengthen_timeout(struct tx *, struct execution *, struct ff_error *) MUST_USE;

/* Leaves *found unchanged if the submitter named no definition. */
enum ff_rc task_find_submitted_definition(struct tx *, const struct execution *,
                                          const struct task_definition **found) MUST_USE;
static inline bool definition_is_of_other_app(const struct task_definition *d,
                                              const struct registered_task *task) {
  return d && d->app.len && task->app.len && !text_equal(d->app, task->app);
}
/* If the run has all limits of the definition, marks them as inherited and returns true. Its other limits become extra
 * limits. */
bool task_mark_copied_limits(struct arena *, struct execution *, const struct task_definition *);

/* Whether the submitter chose the run's queue, instead of omitting it or copying it from the task. */
enum ff_rc task_queue_is_overridden(struct tx *, const struct execution *,
                                    const struct registered_task *, bool *) MUST_USE;

/* `is_above_retry`: the run that wants a slot, or a run between it and this ancestor, has been retried. The ancestor
 * then shares its slots only if it has started and is unfinished. */
bool open_slots_are_shared(const struct execution *ancestor, bool is_above_retry);
/* Marks the limits of a new child that its ancestors name too, so that it needs no open slot of its own in them. */
enum ff_rc child_share_open_slots(struct tx *, struct execution *child,
                                  const struct execution *parent) MUST_USE;

#endif
