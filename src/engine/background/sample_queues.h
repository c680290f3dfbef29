/*
 * The sweeps that count the backlog and the running runs, for the gauges and for count_runs. They read no sleeping run,
 * so those can't make an autoscaler's input stale. doc/internals/counting.md describes the method.
 *
 * sample.c and shared_count.c decide which thread reads the next page.
 */
#ifndef ENGINE_BACKGROUND_SAMPLE_QUEUES_H
#define ENGINE_BACKGROUND_SAMPLE_QUEUES_H

#include "engine/background/gauge_sweep.h"

struct engine;
/* Both take SWEEP_LINES or SWEEP_TREE. A step reads up to the next full page. If a read fails, the gauge keeps its
 * values. */
void queue_sample_step(struct engine *, enum sweep_part);
struct gauge_sweep *queue_sample_sweep(const struct engine *, enum sweep_part);

#endif
