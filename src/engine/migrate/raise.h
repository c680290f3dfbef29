/*
 * Raises a shared store to this engine's format, once users have had seven days to roll back.
 *
 * The seven days begin when the first engine of this format connects, and begin again whenever an older engine is seen.
 * Until the raise, every engine that can write has a thread that looks for older engines. It is not a duty, because a
 * raise can build indexes for hours.
 *
 * All functions take home, or the only engine of a store without shards.
 */
#ifndef ENGINE_MIGRATE_RAISE_H
#define ENGINE_MIGRATE_RAISE_H

#include "engine/common/base.h"

enum { ROLLBACK_WINDOW_MS = 7 * 86400 * 1000 };

/* Raises the shards and then home, whose format stands for the whole store. It blocks. */
enum ff_rc raise_members(struct engine *home, int format, bool *applied,
                         struct ff_error *) MUST_USE;

/* Makes the first check. Call it before the engine writes a run, which would look like an older engine's work. */
void raise_note_open(struct engine *home);
void raise_start(struct engine *home);
/* Waits for a raise that is in progress. Call it before any member stops. */
void raise_stop(struct engine *home);

/* Checks for older engines now, and raises the format if that is due. It blocks. */
enum ff_rc raise_if_due(struct engine *home, bool *applied, struct ff_error *) MUST_USE;

/* The store time from which the format may be raised, or 0 if the seven days have yet to begin. */
enum ff_rc raise_due_at(struct engine *home, int64_t *due_at, struct ff_error *) MUST_USE;

#endif
