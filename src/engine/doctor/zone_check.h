/*
 * The `zones` check of the doctor: which time zone data schedules use, and whether it is out of date.
 */
#ifndef ENGINE_DOCTOR_ZONE_CHECK_H
#define ENGINE_DOCTOR_ZONE_CHECK_H

#include "base/base.h"

struct ff_check;

/* Sets the status and the detail of the check. The detail is allocated from the arena. */
void zone_check(int64_t clock_ms, struct arena *, struct ff_check *);

#endif
