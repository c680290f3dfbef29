/*
 * count_runs and count_stuck_runs, which take large numbers of unfinished runs from the latest sweeps (gauge_sweep.h).
 *
 * All callers share those sweeps, so the cost doesn't grow with their number. If one is outdated, a call returns
 * FF_MISS, helps with a new sweep in `ahead`, and runs again. Any thread may call these functions, with no lock held.
 */
#ifndef ENGINE_BACKGROUND_SHARED_COUNT_H
#define ENGINE_BACKGROUND_SHARED_COUNT_H

#include "engine/executor/operations.h"

composite_direct_fn count_runs_run, count_stuck_runs_run;
bool count_runs_ahead_of_call(struct engine *, const void *args);
bool count_stuck_runs_ahead_of_call(struct engine *, const void *args);

/* count_stuck_runs with the latest sweep, if that is recent. Never waits for one. The result lives in the arena. */
enum ff_rc shared_count_stuck_runs(struct engine *, int64_t min_wait_ms,
                                   struct ff_count_stuck_runs_result *, struct arena *,
                                   struct ff_error *) MUST_USE;

#endif
