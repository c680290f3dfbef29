/*
 * Durations as users write them.
 */
#ifndef BASE_TIME_DURATION_H
#define BASE_TIME_DURATION_H

#include "base/base.h"

/* Parses a duration of up to 100 years, such as "90s", "1.5h" or "1h30m". */
bool duration_parse(struct ff_str text, uint64_t *ms) MUST_USE;

#endif
