/*
 * The sweep that counts the backlog and the running runs, for the gauges and for count_runs. It reads no sleeping run,
 * so those can't make an autoscaler's input stale. doc/internals/counting.md describes the method.
 *
 * sample.c and shared_count.c decide which thread reads the next page.
 */
#ifndef ENGINE_BACKGROUND_SAMPLE_QUEUES_H
#define ENGINE_BACKGROUND_SAMPLE_QUEUES_H

#include "op/op.h"

/* The progress of a paged count. The thread that has set `taken` owns the count. */
struct gauge_sweep {
  _Atomic bool taken;
  bool under_way;
  int64_t next_sweep, busy_us;
  int64_t asked_until_us;    /* a caller waits for the sweep until then; 0 if none does */
  _Atomic int64_t next_page; /* INT64_MAX if no page is due */
};

struct engine;
/* Reads up to the next full page. If a read fails, the gauge keeps its values. */
void queue_sample_step(struct engine *);
struct gauge_sweep *queue_sample_sweep(const struct engine *);

/* The latest finished sweep. The times are monotonic. */
struct backlog_count {
  struct shared_backlog backlog; /* unknown if the sweep failed */
  uint64_t number;               /* of finished sweeps */
  int64_t finished_us, busy_us;
  int64_t pause_us; /* until the next sweep, so that counting takes a small share of the time */
};
/* Any thread may call it. Without an arena, the result has no groups. */
struct backlog_count queue_sample_latest(const struct engine *, struct arena *);

#endif
