/*
 * Bounds the number of task nodes in a lane's admission tree.
 *
 * Each task has its own nodes, and a full limit closes and reopens all of them. A low-level program may use a different
 * execution_kind for every run. Once a lane has had many unregistered names, their runs therefore share nodes.
 */
#ifndef OP_LIMIT_TASK_NODES_H
#define OP_LIMIT_TASK_NODES_H

#include "op/tx/tx.h"

/* Whether the run's path omits its task. Also counts a new name in the lane's record. */
enum ff_rc task_nodes_are_shared(struct tx *, const struct execution *, bool *is_shared) MUST_USE;

#endif
