/*
 * The statistics that this engine has not added to the store yet (op/stats/stats.h).
 *
 * The module has its own locks, so any thread may call these functions. Those that write or read the store block.
 */
#ifndef ENGINE_EXECUTOR_STATS_H
#define ENGINE_EXECUTOR_STATS_H

#include "op/tx/overlay.h"

struct engine;

/* Adds the samples and outcome counts of a batch that has committed. */
void stats_collect(struct engine *, const struct overlay *);
void stats_write(struct engine *);
/* Writes what is pending, unless the store has just failed: closing must not wait for it again. */
void stats_write_at_close(struct engine *);
/* How often this engine, or the members of this view, have added to the stored statistics. */
uint64_t stats_count_writes(const struct engine *);
enum ff_rc read_stats_run(struct engine *, const void *args, void *result,
                          struct ff_error *) MUST_USE;

#endif
