/*
 * The duty that works through composite/event_delivery.h, one page at a time. Topics take turns.
 *
 * Only the thread that runs the duties calls these functions, so the state needs no lock.
 */
#ifndef ENGINE_BACKGROUND_SCAN_EVENTS_H
#define ENGINE_BACKGROUND_SCAN_EVENTS_H

#include "engine/common/base.h"

int64_t scan_events_left_ms(const struct engine *e, int64_t now);
bool scan_events_page(struct engine *e, int64_t now);
/* Whether the duty has already decided to retain the event at this position. */
bool scan_events_has_passed(const struct engine *e, int64_t position);

#endif
