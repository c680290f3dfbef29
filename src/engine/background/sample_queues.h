/*
 * The sweep behind ff_queue_runs. It reads only ready and running runs, so that sleeping runs can't
 * make an autoscaler's input stale. sample.c decides which thread reads the next page.
 *
 * If the ready runs fill a page, the store counts them by line (store/line_count.h).
 */
#ifndef ENGINE_BACKGROUND_SAMPLE_QUEUES_H
#define ENGINE_BACKGROUND_SAMPLE_QUEUES_H

#include "base/metrics.h"
#include "op/op.h"
#include "op/vec.h"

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

#endif
