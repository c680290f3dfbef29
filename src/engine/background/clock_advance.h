/*
 * Advances the test clock (executor/test_clock.h). The clock never passes a time at which a duty with STOPS is due.
 *
 * The service thread moves the clock between its duties, with no lock held. On a sharded store, only home moves it.
 */
#ifndef ENGINE_BACKGROUND_CLOCK_ADVANCE_H
#define ENGINE_BACKGROUND_CLOCK_ADVANCE_H

#include "engine/common/base.h"

bool test_clock_moves(const struct engine *);
/* Moves from one due time to the next, for as long as the workers are idle. */
void test_clock_step(struct engine *);
/* Counts a time at which a duty made progress. engine.clock must be set. */
void test_clock_stopped(struct engine *, int64_t now);
/* A shard holds this lock while it runs its duties, because its due times are then incomplete. */
void test_clock_lock_duties(struct engine *);
void test_clock_unlock_duties(struct engine *);

#endif
