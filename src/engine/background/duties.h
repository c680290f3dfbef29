/*
 * Runs the engine's background jobs from the table in duties.c, one at a time. `now` is store time.
 *
 * The service thread runs them, or on a network store the scanner thread. It doesn't hold the engine's lock, so a
 * duty may block. It should return after a bounded amount of work, because other work waits.
 */
#ifndef ENGINE_BACKGROUND_DUTIES_H
#define ENGINE_BACKGROUND_DUTIES_H

#include "engine/common/base.h"

/* Runs those that are due, and returns whether any made progress. A manual engine stops at the first
 * that did. */
bool duties_run(struct engine *, int64_t now);
/* The time until the next is due, or INT64_MAX. */
int64_t duties_left_ms(const struct engine *, int64_t now);
/* The same for the duties that a test clock must not pass. */
int64_t duties_stop_ms(const struct engine *, int64_t now);

#endif
