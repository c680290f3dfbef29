/*
 * The expiry, failure retention and inherited tags of a task definition.
 *
 * inherit_tags is stored with one name on each line. It belongs to the parent's task.
 */
#ifndef OP_TASK_RUN_SETTINGS_H
#define OP_TASK_RUN_SETTINGS_H

#include "op/execution/execution.h"

/* Gives a run without its own expiry that of its task, which may be NULL. Call it after setting the delay. */
void task_apply_expiry(struct tx *, struct execution *, const struct registered_task *);
/* Adds to the tags of a new child those that it inherits and doesn't set itself. */
enum ff_rc task_inherit_tags(struct tx *, const struct execution *parent, struct ff_pairs *tags,
                             struct ff_error *) MUST_USE;

#endif
