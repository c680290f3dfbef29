/*
 * Creates the runs that were submitted through SQL.
 *
 * The scan blocks, so no lock may be held. Any number of threads and engines may run it concurrently. It returns the
 * number of items that it processed, and adds its failures to *errors.
 */
#ifndef ENGINE_BACKGROUND_SCAN_SUBMISSION_H
#define ENGINE_BACKGROUND_SCAN_SUBMISSION_H

#include "engine/common/base.h"

uint32_t scan_submissions(struct engine *, int64_t now, uint32_t *errors);

#endif
