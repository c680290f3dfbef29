/*
 * settle_task_backlog: a task's timer, which releases its parked runs, moves its runs after a deploy, and ends the
 * triggers of a removed task.
 */
#include "op/execution/task_and_queue.h"
#include "op/task/follow_backlog.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/deploy.h"

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct settle_task_backlog_args *a = args;
  (void)prep;
  task_declare(d, a->name);
  declare_get(d, RECORD_KIND_task_backlog, &(struct task_backlog){.name = a->name});
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct settle_task_backlog_args *a = args;
  const struct registered_task *task = NULL;
  bool was_due = false;
  (void)prep, (void)result;
  TRY(hold_check_backlog(tx, a->name, &was_due));
  TRY(task_find(tx, a->name, &task));
  if (!was_due || !task) return FF_OK;
  TRY(follow_backlog_continue(tx, task));
  if (task->dropped != TASK_LINGERING) return FF_OK;
  int64_t ends_at = task->updated_at + TASK_LINGER_MS;
  if (ends_at > tx_now(tx)) return hold_check_task_by(tx, a->name, ends_at);
  return deploy_end_lingering(tx, a->name, e);
}

const struct op_code op_code_settle_task_backlog = {0, NULL, declare, run};
