/*
 * The lookup by key that find_executions and resolve_run share.
 */
#ifndef OP_QUERY_FIND_EXECUTIONS_H
#define OP_QUERY_FIND_EXECUTIONS_H

#include "op/query/run_filter.h"

/* Like key_find_runs, but without a task's run that a pending SQL submission is about to follow. */
enum ff_rc key_find_current_runs(struct tx *, const struct ff_find_executions_args *,
                                 struct run_candidates *, struct ff_error *) MUST_USE;

#endif
