/*
 * The warnings for a deploy that adds or removes a limit of a task. Existing runs keep their limits (TK-2).
 */
#ifndef OP_WORKER_CHANGED_LIMITS_H
#define OP_WORKER_CHANGED_LIMITS_H

#include "op/tx/tx.h"

/* *warning is empty unless `next` adds a limit, and the task may have unfinished runs. */
enum ff_rc added_limit_warning(struct tx *, const struct registered_task *current,
                               const struct task_definition *next, struct ff_str *warning) MUST_USE;
/* The same for a limit that `next` no longer has, if that limit is still defined. */
enum ff_rc removed_limit_warning(struct tx *, const struct registered_task *current,
                                 const struct task_definition *next,
                                 struct ff_str *warning) MUST_USE;

#endif
