/*
 * Statistics for each task (flowfabric/stats.h).
 *
 * Operations only produce samples (sample.c). The engine sums the samples of committed batches in memory, and adds the
 * sums to the store every few seconds (engine/background/stats.c, add.c). Runs therefore never read or write a
 * statistics row, and servers don't compete for one on their hot path.
 */
#ifndef OP_STATS_STATS_H
#define OP_STATS_STATS_H

#include "op/tx/sample.h"
#include "op/stats/histogram.h"
#include "record/record.h"

#define STATS_MINUTE_MS INT64_C(60000)

/* Every sample is added to one row of each resolution, so that no period needs many rows of a task. */
struct stats_resolution {
  const char *name;
  uint32_t minutes, retained_minutes;
};
enum { STATS_RESOLUTIONS = 3 };
extern const struct stats_resolution stats_resolutions[STATS_RESOLUTIONS];

static inline int64_t stats_interval_start(int64_t clock, uint32_t minutes) {
  return clock - clock % (minutes * STATS_MINUTE_MS);
}

struct stats_sum {
  uint64_t completed, failed, timed_out, cancelled, retried;
  struct histogram queue_delays, durations;
};
void stats_sum_add_sample(struct stats_sum *, const struct stats_sample *);
void stats_sum_add_row(struct stats_sum *, const struct task_stats *);
/* Sets the counts and histograms of the row. */
void stats_sum_to_row(const struct stats_sum *, struct task_stats *, struct arena *);

/* Take the samples for a change that has taken effect (sample.c). */
void stats_sample_execution(struct tx *, const struct execution *before,
                            const struct execution *after);
void stats_sample_step(struct tx *, const struct step *before, const struct step *after);

#endif
