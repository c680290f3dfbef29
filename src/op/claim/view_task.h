/*
 * A claimed run, as the C API returns it.
 */
#ifndef OP_CLAIM_VIEW_TASK_H
#define OP_CLAIM_VIEW_TASK_H

#include "op/execution/execution.h"

/* See suspension_signals for *next_signal. Returns FF_MISS until all records of the run are loaded (candidate_load). */
enum ff_rc view_task(struct tx *, const struct execution *, uint64_t ttl_ms, struct ff_task *,
                     uint64_t *next_signal, struct ff_error *) MUST_USE;

#endif
