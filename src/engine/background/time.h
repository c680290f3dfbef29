/*
 * Saves the offset between store time and clock time (common/clock.h), so that all engines agree on it.
 *
 * After the open, only the thread that runs the duties changes the offset. There is no lock.
 */
#ifndef ENGINE_BACKGROUND_TIME_H
#define ENGINE_BACKGROUND_TIME_H

#include "engine/common/base.h"

/* Restores the offset. Call it before anything is written. */
enum ff_rc time_open(struct engine *, struct ff_error *) MUST_USE;
/* Saves the offset if the clock was set, and adopts one that another engine has saved. */
void time_keep(struct engine *);
/* The offset as it was last read or saved. */
struct kept_time *time_saved(const struct engine *);
/* Approximate, and 0 if it is unknown. */
int64_t time_of_last_write_before_open(const struct engine *);

#endif
