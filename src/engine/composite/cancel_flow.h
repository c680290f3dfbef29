/*
 * Cancels a flow in one commit, and its runs in later ones. The flow stays in an index until they are all cancelled,
 * so another engine can finish after a crash.
 *
 * The module has its own lock, so any thread may call these functions. They block.
 */
#ifndef ENGINE_COMPOSITE_CANCEL_FLOW_H
#define ENGINE_COMPOSITE_CANCEL_FLOW_H

#include "engine/executor/operations.h"

composite_direct_fn cancel_flow_run, cancel_flow_header_run;
/* Cancels more runs of cancelled flows, and returns their number. With `asked`, it includes the
 * flows of other engines even if that scanner is disabled. */
uint32_t scan_cancels(struct engine *, bool asked, int64_t now, uint32_t *errors);

#endif
