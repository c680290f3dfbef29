/*
 * Records in a task that a deploy has changed its queue or its limits, so that its runs follow (op/task/follow.h).
 */
#ifndef OP_WORKER_TASK_CHANGES_H
#define OP_WORKER_TASK_CHANGES_H

#include "op/task/roster.h"

/* Call it whenever the task's workers change. `task` is staged, and has its current definition. */
enum ff_rc task_record_changes(struct tx *, const struct roster *,
                               const struct registered_task *before,
                               struct registered_task *task) MUST_USE;

#endif
