/*
 * Applies an explicitly configured retention to runs that finished under a longer one.
 */
#ifndef ENGINE_BACKGROUND_SCAN_RETENTION_H
#define ENGINE_BACKGROUND_SCAN_RETENTION_H

#include "op/execution/execution.h"

struct engine;

/* Call these before the engine's threads start. */
void scan_retention_start(struct engine *);
/* The duty: one page at a time. */
int64_t scan_retention_left_ms(const struct engine *, int64_t now);
bool scan_retention_page(struct engine *, int64_t now);
/* A whole pass, for run_scanner. Returns the number of runs that it processed. */
uint32_t scan_retention(struct engine *, int64_t now, uint32_t *errors);

#endif
