/*
 * ff_executions, ff_work_executions and their oldest waits.
 *
 * The gauges are the sum of the sweeps: sample_queues.c counts the backlog and the running runs, and sample.c counts
 * the other unfinished runs. Any thread may call these functions.
 */
#ifndef ENGINE_BACKGROUND_RUN_GAUGES_H
#define ENGINE_BACKGROUND_RUN_GAUGES_H

#include "base/metrics.h"
#include "engine/background/gauge_sweep.h"
#include "op/tx/vec.h"

struct run_tally {
  uint64_t runs[METRIC_NAMES][METRIC_state_WORDS];
  int64_t waits_since[METRIC_NAMES]; /* 0 if no run waits */
};
void run_tally_add_lane(struct run_tally *, const struct counted_runs *);
void run_tally_add_work(struct run_tally *, const struct counted_runs *, struct arena *);

/* The part of an index that a sweep reads next. */
struct run_range {
  enum index_id index;
  const struct execution *from;
  bool after, backwards, in_stretch;
};
struct run_ranges {
  struct run_range *items;
  uint32_t count, capacity;
};
/* Appends a copy of the range and its key. */
void run_ranges_add(struct run_ranges *, struct run_range, struct arena *);

/* Sorted by name. */
struct queue_series {
  struct metric_series *items;
  uint32_t count, capacity;
};
struct metric_series *queue_series_find_or_add(struct queue_series *, struct ff_str name,
                                               struct arena *);

struct backlog_tallies {
  struct queue_series queues;
  struct run_tally lanes, works;
  struct run_ranges mixed; /* stretches with several namespaces, which `works` omits */
};
struct held_tallies {
  struct run_tally lanes, works;
  struct run_tally mixed_works; /* of those stretches */
};

struct engine;
void run_gauges_set_backlog(struct engine *, enum sweep_part, const struct backlog_tallies *,
                            int64_t now);
void run_gauges_set_held(struct engine *, const struct held_tallies *);
/* Appends the latest `mixed` stretches. */
void run_gauges_add_mixed(struct engine *, struct run_ranges *, struct arena *);

#endif
