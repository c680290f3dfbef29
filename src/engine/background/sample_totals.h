/*
 * Updates the outcome metrics from the store's totals (op/stats/totals.h). The read has its own schedule, so that
 * counting the runs of a large store can't delay an alert.
 */
#ifndef ENGINE_BACKGROUND_SAMPLE_TOTALS_H
#define ENGINE_BACKGROUND_SAMPLE_TOTALS_H

struct engine;
/* If the read fails or a shard can't be read, the metrics keep their values. Any thread. */
void totals_sample_refresh(struct engine *e);

#endif
