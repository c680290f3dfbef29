/*
 * Starts the runs of the schedules that are due.
 *
 * The scan blocks, so no lock may be held. Any number of threads and engines may run it concurrently. It returns the
 * number of items that it processed, and adds its failures to *errors.
 */
#ifndef ENGINE_BACKGROUND_SCAN_SCHEDULE_H
#define ENGINE_BACKGROUND_SCAN_SCHEDULE_H

#include "engine/common/base.h"

uint32_t scan_schedules(struct engine *, int64_t now, uint32_t *errors);

#endif
