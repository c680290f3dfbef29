/*
 * Arguments and results of the internal operations on statistics.
 */
#ifndef OP_ARGS_STATS_H
#define OP_ARGS_STATS_H

#include "base/metrics.h"
#include "flowfabric/stats.h"
#include "record/record.h"

struct add_stats_args {
  uint32_t size;
  const struct task_stats *sums; /* each of one task and minute, or a row of totals */
  uint32_t count;
  uint64_t write_id; /* the same when the call is repeated; below 2^63 and not 0 */
};
struct add_stats_result {
  struct ff_memory *memory;
};

struct scan_stats_args {
  uint32_t size;
  struct ff_str task, period, interval;
};
struct scan_stats_result {
  struct ff_read_stats_result stats; /* in the tx arena */
};

struct list_totals_args {
  uint32_t size;
};
struct list_totals_result {
  struct ff_memory *memory;
  const struct metric_totals *items; /* tx arena */
  uint32_t count;
};

#endif
