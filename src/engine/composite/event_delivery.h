/*
 * Delivers published events, checks new listeners and deletes expired events.
 *
 * These functions block, so no lock may be held. Each item is an operation that checks its record again, so any
 * number of threads and engines can run them concurrently.
 */
#ifndef ENGINE_COMPOSITE_EVENT_DELIVERY_H
#define ENGINE_COMPOSITE_EVENT_DELIVERY_H

#include "engine/common/base.h"

struct event_page {
  uint32_t listed, progressed, errors;
  bool fans_out; /* it only continues deliveries that have many receivers */
};

/* Handles one page, and advances the cursor. */
struct event_page event_delivery_page(struct engine *, struct list_event_work_args *cursor,
                                      int64_t now);
/* Handles all the work that is due. Returns the number of items that made progress. */
uint32_t scan_events(struct engine *, int64_t now, uint32_t *errors);

#endif
