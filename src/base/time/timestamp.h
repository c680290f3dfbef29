/*
 * Points in time as users write them.
 */
#ifndef BASE_TIME_TIMESTAMP_H
#define BASE_TIME_TIMESTAMP_H

#include "base/base.h"

/* Parses an RFC 3339 time, such as "2031-05-06T09:00:00.5+02:00", to ms since the Unix epoch. */
bool timestamp_parse(struct ff_str text, int64_t *ms) MUST_USE;

#endif
