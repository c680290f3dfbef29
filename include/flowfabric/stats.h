/*
 * Statistics for each task: how many runs started and finished, how long they waited and how long they took.
 *
 * Every engine flushes its counts to the store within about five seconds, and when it closes. The statistics
 * therefore cover all servers, survive restarts and outlive the runs. A process that is killed loses the counts that
 * it had not flushed yet.
 */
#ifndef FLOWFABRIC_STATS_H
#define FLOWFABRIC_STATS_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Percentiles come from a histogram, and are within 7% of the exact value. All are 0 if `count` is 0. */
struct ff_percentiles {
  uint64_t count;
  uint64_t p50_ms, p95_ms, p99_ms, max_ms;
};

struct ff_stats {
  struct ff_str task;        /* set in `tasks` */
  uint64_t at FF_OMIT_EMPTY; /* set in `series`: the start of the interval, in ms since the epoch */
  uint64_t started;          /* runs that were claimed for the first time */
  uint64_t completed, failed, timed_out, cancelled;
  uint64_t retried;                  /* failed attempts of runs and steps that will be retried */
  struct ff_percentiles queue_delay; /* from becoming ready to the first claim */
  struct ff_percentiles duration;    /* of a run's last attempt, including its waits; not of cancelled runs */
};
struct ff_stats_list {
  const struct ff_stats *items;
  size_t count;
};

/* The number of values that are below `below_ms` and not in an earlier bucket. */
struct ff_stats_bucket {
  uint64_t below_ms, count;
};
struct ff_stats_buckets {
  const struct ff_stats_bucket *items;
  size_t count;
};

/*
 * Returns the statistics of the most recent `period`, in total, for each task and for each interval.
 *
 * Intervals of `1m` are stored for 24 hours, and intervals of `1h` and `6h` for 30 days. They are aligned to UTC, and
 * the last one is the current, incomplete interval. The default is the shortest interval that gives at most 120 points.
 *
 * Errors: invalid_input, also if the period holds more than 100,000 stored rows (one for each task and interval).
 */
struct ff_read_stats_args {
  uint32_t size;
  struct ff_str task;     /* absent = all tasks */
  struct ff_str period;   /* minutes, hours or days, such as `15m`, `24h` or `7d`; at most `30d`; absent = `1h` */
  struct ff_str interval; /* `1m`, `1h` or `6h` */
};
struct ff_read_stats_result {
  struct ff_memory *memory;
  uint64_t from, to; /* ms since the epoch */
  uint64_t interval_ms;
  struct ff_stats total;
  struct ff_stats_list tasks;  /* ordered by name; only tasks with activity */
  struct ff_stats_list series; /* every interval, oldest first */
  struct ff_stats_buckets queue_delay_histogram, duration_histogram; /* of the total; each bound is twice the last */
};
FF_OPERATION(read_stats, .summary = "Returns counts and latencies for each task over a period",
             .class = "read", .runs_in = "engine", .scopes = "read", .route = "all");

#ifdef __cplusplus
}
#endif
#endif
