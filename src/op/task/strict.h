/*
 * Strict mode: numbered levels of safer defaults (doc/reference/guarantees.md).
 *
 * A run stores no level. It follows its task's current definition, so a deploy also covers the runs that failed
 * earlier. The rules of a released level never change.
 */
#ifndef OP_TASK_STRICT_H
#define OP_TASK_STRICT_H

#include "op/tx/tx.h"

enum { STRICT_LEVEL_MAX = 1 };

/* The level of the run's task. It is 0 if the task is not strict or not registered. */
enum ff_rc task_strict_level(struct tx *tx, const struct execution *run, uint8_t *level) MUST_USE;

#endif
