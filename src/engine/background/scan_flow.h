/*
 * The background work for flows.
 *
 * These functions block, so no lock may be held. The duties and run_scanner may call them concurrently. Each returns
 * the number of items that it processed, and adds its failures to *errors.
 */
#ifndef ENGINE_BACKGROUND_SCAN_FLOW_H
#define ENGINE_BACKGROUND_SCAN_FLOW_H

#include "engine/common/base.h"

/* Continues unfinished cascades. */
uint32_t scan_flow_work(struct engine *, int64_t now, uint32_t *errors);
/* Deletes the flows whose retention has expired. */
uint32_t scan_flow_purge(struct engine *, int64_t now, uint32_t *errors);
/* Checks the next few flows for finished runs whose edges weren't resolved, and repairs them (FK-10). */
uint32_t scan_untold_ends(struct engine *, uint32_t *errors);

#endif
