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

/* Applies a bounded amount of the work of these scanners that is due at `now`. */
uint32_t scan_due(struct engine *, uint32_t scanners, int64_t now, uint32_t *errors);
/* The earliest due time, in store time, or INT64_MAX. It doesn't block. */
int64_t scan_next(const struct engine *);

/* Deletes at most SWEEP_BATCH records of each kind, such as expired keys and old events. */
uint32_t scan_sweep(struct engine *, uint32_t scanners, int64_t now, uint32_t *errors);

#endif
