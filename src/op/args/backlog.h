/*
 * Arguments and results of the internal operations that count unfinished runs (doc/internals/counting.md).
 */
#ifndef OP_ARGS_BACKLOG_H
#define OP_ARGS_BACKLOG_H

#include "flowfabric/operate.h"
#include "record/record.h"

/* The backlog consists of the runs in the first three places. */
enum counted_place { RUN_IN_LINE, RUN_IN_TREE, RUN_PARKED, RUN_ACTIVE, RUN_HELD };
#define PLACE_BIT(place) (UINT32_C(1) << (place))
#define PLACES_OF_BACKLOG (PLACE_BIT(RUN_ACTIVE) - 1)

/* One run, or several that the counts need not tell apart. */
struct counted_runs {
  struct ff_str namespace_, task, lane_id, queue, required, throttled_by;
  uint8_t place, public_state, kind_offer;
  bool is_paused;
  /* Only of held runs. `reason` and `wait_status` name their ranges in execution_held and execution_delayed. */
  uint8_t status, reason, wait_status;
  bool is_delayed;
  struct ff_str error_type, message;
  uint32_t count, children;
  int64_t oldest_at, latest_at; /* when the runs entered their state */
  int64_t waits_since;          /* for a worker; 0 if none of the runs does */
  uint16_t oldest_partition;
  struct uuid oldest_id;
};

static inline enum ff_run_status counted_runs_status(const struct counted_runs *runs) {
  if (runs->place == RUN_ACTIVE) return FF_run_status_running;
  if (runs->place == RUN_HELD) return (enum ff_run_status)runs->status;
  if (runs->is_paused) return FF_run_status_paused;
  return runs->public_state == FF_public_state_rate_limited ? FF_run_status_throttled
                                                            : FF_run_status_queued;
}

/* How the runs of a stretch differ. A stretch is the runs whose index entries differ only in age and ID. */
enum run_mix { RUNS_ALIKE, RUNS_DIFFER_IN_NAMESPACE, RUNS_DIFFER };

struct list_queue_runs_args {
  uint32_t size;
  uint32_t limit;
  enum index_id index;
  const struct execution *from;
  bool after, backwards;
  bool in_stretch; /* stop at the end of the stretch of `from` */
  bool samples;    /* instead of a page, return the last run of that stretch and `limit` runs spread over it */
};
struct list_queue_runs_result {
  struct ff_memory *memory;
  struct counted_runs *items; /* tx arena */
  uint32_t count;
  const struct execution *last; /* NULL unless the page is full */
  uint32_t in_last_stretch;     /* how many of the items */
  enum run_mix mix;             /* of those items; a sample includes `from` in the comparison */
};

struct find_held_runs_args {
  uint32_t size;
  bool only_parked;
};
struct find_held_runs_result {
  struct ff_memory *memory;
  uint32_t reasons; /* a bit for each blocking reason that has runs in execution_held */
  struct ff_strs tasks; /* with parked runs, if only_parked */
};

/* The latest counts of the unfinished runs. The groups have no namespace. */
struct shared_backlog {
  const struct counted_runs *groups;
  uint32_t count;
  uint32_t known_places;  /* a bit for each place whose runs it has */
  bool omits_limit_keys; /* there were too many, so throttled_by may lack the key */
};

struct count_runs_shared_args {
  struct ff_count_runs_args call;
  struct shared_backlog backlog;
};
struct count_runs_shared_result {
  struct ff_count_runs_result counts;
  uint32_t needed_places; /* a bit for each place that has too many runs to load */
};
struct count_stuck_runs_shared_args {
  struct ff_count_stuck_runs_args call;
  struct shared_backlog backlog;
  int64_t min_wait_ms; /* delays the causes that are usually reported sooner */
};
struct count_stuck_runs_shared_result {
  struct ff_count_stuck_runs_result counts;
  uint32_t needed_places;
};

#endif
