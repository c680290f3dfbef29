/*
 * The background work for budgets.
 *
 * These functions block, so no lock may be held. The duties and run_scanner may call them concurrently. Each returns
 * the number of items that it processed, and adds its failures to *errors.
 */
#ifndef ENGINE_BACKGROUND_SCAN_BUDGET_H
#define ENGINE_BACKGROUND_SCAN_BUDGET_H

#include "engine/executor/call.h"

/* Resets the budgets that are due, and unblocks the runs that waited for them. */
uint32_t scan_budgets(struct engine *, int64_t now, uint32_t *errors);
/* Checks the next runs that wait for a budget. Sets *left if some may still wait. */
uint32_t scan_blocked(struct engine *, bool *left, uint32_t *errors);
/* Only adds the requests that delete a result of list_stale_budget. */
void ask_budgets(struct engine *, struct call *, const void *listed);

#endif
