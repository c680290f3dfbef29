/*
 * Applies the work that has become due, and sweeps expired records. Each item checks its condition again, so
 * repeating it is harmless.
 *
 * These functions block, so no lock may be held. The duties and run_scanner may call them concurrently. Each returns
 * the number of items that it processed, and adds its failures to *errors.
 */
#ifndef ENGINE_BACKGROUND_SCAN_H
#define ENGINE_BACKGROUND_SCAN_H

#include "engine/common/base.h"

/* Applies a bounded amount of the work of these scanners that is due at `now`. A scan that a caller has requested
 * reads all due times, and deletes expired runs even while retention rests. */
uint32_t scan_due(struct engine *, uint32_t scanners, int64_t now, bool is_requested,
                  uint32_t *errors);
/* While retention rests, applies the other work that is due for finished runs. */
void scan_finished_runs(struct engine *, int64_t now);
/* The earliest due time that a poll has to read, or 0 for all. It isn't 0 only while the store keeps dead rows, and
 * this function then also schedules an occasional scan of all due times. */
int64_t scan_poll_from(struct engine *, int64_t now);
/* Call this if that poll has found nothing due, so that the next one can start later. */
void scan_note_idle_poll(struct engine *, int64_t from, int64_t now);
/* The earliest due time, in store time, or INT64_MAX. It doesn't block. */
int64_t scan_next(const struct engine *);

/* Deletes at most SWEEP_BATCH records of each kind, such as expired keys and old events. */
uint32_t scan_sweep(struct engine *, uint32_t scanners, int64_t now, uint32_t *errors);

#endif
