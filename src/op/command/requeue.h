/*
 * Requeues runs that keep returning to the queue, so that endless loops and retries take turns with other started runs.
 *
 * Started runs are claimed by age, so old runs that fill the workers would otherwise starve all younger ones. A
 * requeued run counts as created at that moment, until its next invocation ends. It waits in the admission tree, which
 * costs extra writes, so most invocations keep the run's position.
 */
#ifndef OP_COMMAND_REQUEUE_H
#define OP_COMMAND_REQUEUE_H

#include "op/command/command.h"

/* Whether a command may requeue the run, which is passed as it was before the command. */
bool command_may_requeue(const struct execution *);
/* For the run as such a command has left it. */
void command_requeue_if_due(const struct command_call *, const struct execution *);

#endif
