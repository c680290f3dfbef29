/*
 * The duty that adjusts the absolute dates of waiting runs after the clock was set.
 *
 * Only the thread that runs the duties calls these functions, so the state needs no lock.
 */
#ifndef ENGINE_BACKGROUND_DATES_H
#define ENGINE_BACKGROUND_DATES_H

#include "engine/common/base.h"

/* Handles one page, and returns whether it changed a run. */
bool dates_keep(struct engine *);
/* When to call that again, in store time, or INT64_MAX. */
int64_t dates_due(const struct engine *);

#endif
