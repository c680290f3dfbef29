/*
 * Samples the gauges of the metrics, a page at a time, and only while they are being read.
 *
 * Any thread may call these functions, with no lock held. One thread at a time owns a sweep (struct gauge_sweep),
 * and the others skip it.
 */
#ifndef ENGINE_BACKGROUND_SAMPLE_H
#define ENGINE_BACKGROUND_SAMPLE_H

#include "engine/background/gauge_sweep.h"
#include "engine/common/base.h"

struct gauge_sweep *sample_sweep(const struct engine *, enum sweep_part);
/* Reads up to the next full page of a sweep that the caller has taken, and starts the sweep if necessary. */
void sample_step(struct engine *, enum sweep_part);

/* Reads a page if the gauges are stale. Returns true if the caller should wait for another page. */
bool sample_refresh(struct engine *, const void *args);
/* The duty that finishes the sweep of a large store. */
int64_t sample_next_page(const struct engine *);
void sample_go_on(struct engine *, int64_t now);

#endif
