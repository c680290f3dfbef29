/*
 * Recognizes the runs that `ff run` and `ff flow run` of every release create. Their files have stricter rules than
 * other runs, and the engine enforces these rules for all clients.
 */
#ifndef OP_EXECUTION_FILE_RUNS_H
#define OP_EXECUTION_FILE_RUNS_H

#include "op/execution/execution.h"

static inline bool run_is_job_line(const struct execution *x) {
  return text_equal_c(x->creator_identity, "ff-run") && text_equal_c(x->execution_kind, "ff-run");
}

static inline bool run_is_flow_file_step(const struct execution *x) {
  return text_equal_c(x->creator_identity, "ff-flow") && !uuid_is_nil(x->flow_id);
}

#endif
