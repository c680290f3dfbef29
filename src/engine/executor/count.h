/*
 * Adds calls and commits to the metrics. A call is counted after its commit, and before its caller has the result.
 *
 * The call's owner (executor/call.h) calls these functions. They need no lock.
 */
#ifndef ENGINE_EXECUTOR_COUNT_H
#define ENGINE_EXECUTOR_COUNT_H

#include "engine/executor/call.h"

/* Starts timing the call if it is a claim. */
void count_begin(struct call *);
/* Adds the counts of a batch's operations. */
void count_batch(const struct overlay *);
/* The call has finished, or continues to wait. */
void count_call(const struct call *, int64_t now_us);

#endif
