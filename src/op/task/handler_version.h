/*
 * Keeps a failure handler away from workers whose code is older than the code that executed the failed run, because
 * they may lack the undo of a new step.
 *
 * A run's newest_definition is the newest definition that was current at any of its claims. No live worker has a newer
 * one, so a claim needn't read its worker's record. The handler's outdated_definitions lists the earlier definitions of
 * the failed run's task. A worker with one of those leaves the handler to a newer worker, if there is one.
 */
#ifndef OP_TASK_HANDLER_VERSION_H
#define OP_TASK_HANDLER_VERSION_H

#include "op/task/roster.h"

/* For a run whose task has a failure handler. */
void handler_version_note_claim(struct tx *, const struct registered_task *,
                                const struct execution *);
/* The outdated_definitions of this run's handler. */
struct ff_str handler_version_list_outdated(const struct registered_task *,
                                            const struct execution *failed);
/* Whether this worker must leave the handler to another. Loads the roster if that is necessary. */
enum ff_rc handler_version_defers(struct tx *, struct roster *, struct ff_str worker,
                                  const struct registered_task *, const struct execution *handler,
                                  bool *defers) MUST_USE;

#endif
