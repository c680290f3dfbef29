/*
 * The retention of job lines and of the steps of flow files. A completed run is the only evidence that its command
 * must not run again, so retention deletes its output and leaves the run.
 */
#ifndef OP_ERASE_EXPIRE_OUTPUT_H
#define OP_ERASE_EXPIRE_OUTPUT_H

#include "op/execution/file_runs.h"

static inline bool run_outlasts_output(const struct execution *x) {
  return x->terminal_outcome == FF_terminal_outcome_success && !x->erasing &&
         (run_is_job_line(x) || run_is_flow_file_step(x));
}

/* Call it when such a run is due for deletion. The run stays due until a call has deleted the last of its output. */
enum ff_rc run_expire_output(struct tx *, const struct execution *, struct ff_error *) MUST_USE;

#endif
