/*
 * Visits the runs of a task after a deploy has changed its queue or its limits, a page in each commit (follow.h).
 *
 * Only the index by creation time has every unfinished run of a task, but it also has the finished ones. A backlog is
 * usually recent, so the scan covers the latest window of time first, and then ever longer windows before it. Finally
 * it returns to the time of the change, for the submissions that raced with the deploy.
 */
#ifndef OP_TASK_FOLLOW_BACKLOG_H
#define OP_TASK_FOLLOW_BACKLOG_H

#include "op/execution/execution.h"

/* Starts the scan, or starts it again, if the change concerns the task's runs. */
enum ff_rc follow_backlog_begin(struct tx *, const struct registered_task *before,
                                const struct registered_task *after) MUST_USE;
/* Visits the next page if a scan is in progress, and makes the task due for the page after it. */
enum ff_rc follow_backlog_continue(struct tx *, const struct registered_task *) MUST_USE;

#endif
