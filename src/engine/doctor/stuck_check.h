/*
 * Turns the result of count_stuck_runs into two checks of the doctor. They never fail, because
 * scripts use the exit status of `ff doctor` to decide whether the store is usable.
 */
#ifndef ENGINE_DOCTOR_STUCK_CHECK_H
#define ENGINE_DOCTOR_STUCK_CHECK_H

#include "base/base.h"
#include "flowfabric/flowfabric.h"

/* Both change the check only to warn. */
void stuck_check_workers(struct ff_stuck_groups groups, struct arena *arena,
                         struct ff_check *check);
void stuck_check_runs(const struct ff_count_stuck_runs_result *stuck, struct arena *arena,
                      struct ff_check *check);

#endif
