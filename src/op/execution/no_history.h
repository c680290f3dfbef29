/*
 * Runs of a task with the option history=False.
 *
 * While execution.no_history is set, the run writes no lease or completion events and no result. The flag is cleared as
 * soon as the run does anything but complete on its first invocation, and the omitted claim event is written then.
 *
 * A completed run remains for NO_HISTORY_RETENTION_MS. Its row is what makes a resent submission a duplicate, and what
 * tells a resent finish from a lost lease.
 */
#ifndef OP_EXECUTION_NO_HISTORY_H
#define OP_EXECUTION_NO_HISTORY_H

#include "op/tx/tx.h"

#define NO_HISTORY_RETENTION_MS INT64_C(300000) /* well beyond the SDKs' retries of a submission */
#define DISCARDED_RESULT_ENCODING "discarded"

/* The option names its definition, because an engine of format 7 leaves it behind when it elects another one. */
static inline bool task_has_no_history(const struct registered_task *task) {
  return task->no_history_definition.len &&
         text_equal(task->no_history_definition, task->definition);
}

static inline bool run_completed_without_history(const struct execution *x) {
  return x->no_history && x->terminal_outcome == FF_terminal_outcome_success;
}

/* Call it after an operation has changed a run that has the flag. `before` is NULL for a new run. */
void no_history_follow(struct tx *, const struct execution *before, struct execution *after);

#endif
