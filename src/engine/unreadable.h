/*
 * Counts and logs each unreadable row once, however often it is loaded.
 *
 * Any thread may call these functions. They take no lock.
 */
#ifndef ENGINE_UNREADABLE_H
#define ENGINE_UNREADABLE_H

#include "engine/common/base.h"
#include "op/tx/overlay.h"

/* Reports the rows that the latest load could not read. */
void unreadable_report(struct engine *, struct overlay *);
/* Reports one row, and returns whether it is new. */
bool unreadable_note(struct engine *, const struct ff_error *why);
/* True once for each row. `salt` distinguishes rows that have the same error. */
bool unreadable_first(struct engine *, const struct ff_error *, uint64_t salt);

#endif
