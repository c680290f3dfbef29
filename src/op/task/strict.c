/*
 * Strict mode: see strict.h.
 */
#include "op/task/strict.h"

#include "op/execution/task_and_queue.h"

enum ff_rc task_strict_level(struct tx *tx, const struct execution *run, uint8_t *level) {
  const struct registered_task *task = NULL;
  *level = 0;
  TRY(task_find(tx, run->execution_kind, &task));
  if (task) *level = task->strict_level;
  return FF_OK;
}
