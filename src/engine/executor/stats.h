/*
 * The statistics that this engine has not added to the store yet (op/stats/stats.h).
 */
#ifndef ENGINE_EXECUTOR_STATS_H
#define ENGINE_EXECUTOR_STATS_H

#include "op/overlay.h"

#include <pthread.h>
#include <stdatomic.h>

struct engine;
struct stats_table;

struct pending_stats {
  pthread_mutex_t lock; /* guards `filling`; never held during a store call */
  struct stats_table *filling;
  pthread_mutex_t write_lock; /* guards `writing`, and is held while it is written */
  struct stats_table *writing; /* stays set after a failed write, which is repeated unchanged */
  _Atomic int64_t due_at;      /* store time; INT64_MAX = nothing is pending */
};

void stats_init(struct pending_stats *);
/* Adds the samples of a batch that has committed. */
void stats_collect(struct engine *, const struct overlay *);
void stats_write(struct engine *);
/* Writes what is pending, unless the store has just failed: closing must not wait for it again. */
void stats_write_at_close(struct engine *);
void stats_fini(struct pending_stats *);
enum ff_rc read_stats_run(struct engine *, const void *args, void *result,
                          struct ff_error *) MUST_USE;

#endif
