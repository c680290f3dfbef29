/*
 * The totals behind the outcome metrics (the TOTALs of base/metrics.def). They only grow, and never expire.
 *
 * A row of totals is a task_stats record with 0 minutes, whose `task` has the labels of its series. `durations` is a
 * histogram of positions (metric_total_position), which are small enough to have a bucket each. So totals are summed,
 * merged across shards and copied like other statistics, and the engines of 0.6.0 ignore them.
 */
#ifndef OP_STATS_TOTALS_H
#define OP_STATS_TOTALS_H

#include "op/stats/stats.h"

/* In one store or shard. Further names are counted as `other`, which bounds the cost of a scrape. */
enum { TOTALS_ROWS_MAX = 1000 };

static inline bool stats_is_totals(const struct task_stats *row) { return !row->minutes; }

/* Counts the stored rows, up to `limit`. Also returns them, unless `items` is NULL. */
enum ff_rc totals_scan(struct tx *, uint32_t limit, struct metric_totals *items,
                       uint32_t *count) MUST_USE;

#endif
