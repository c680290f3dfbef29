/*
 * The engine's three times. Engine time is monotonic and local to the process. Store time is what records hold, and
 * never runs backward (store/time.h). Clock time is what callers see, and jumps when the clock is set.
 *
 * Any thread may call these functions with any lock, because none calls the store. All times are in milliseconds.
 */
#ifndef ENGINE_COMMON_CLOCK_H
#define ENGINE_COMMON_CLOCK_H

#include "engine/common/base.h"

int64_t engine_now(const struct engine *);
/* An estimate from the latest response of the store. */
int64_t store_now(const struct engine *);
/* Clock time minus store time. */
int64_t store_clock_ahead(const struct engine *);
/* Whether the clock was set, and its new offset hasn't been saved yet. */
bool time_stepped(const struct engine *);
/* Returns a copy of the arguments in store time, or NULL if nothing would change. Free the copy and
 * *memory. */
void *time_args(const struct engine *, enum op_id, const void *args, struct ff_memory **memory);
/* These convert in place, to store time and back to clock time. */
void time_args_move(const struct engine *, enum op_id, void *args);
void time_result(const struct engine *, enum op_id, void *result);

#endif
