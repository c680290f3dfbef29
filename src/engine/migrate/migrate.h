/*
 * Migrates the store when an engine opens it (store/format.h). steps.c has the ordered list of steps.
 *
 * Every step finds its remaining work in the store, so the next engine resumes a migration that was killed, and several
 * engines can migrate at once. These functions block. An engine that only reads changes nothing, and fails if it can't
 * use the store as it is.
 */
#ifndef ENGINE_MIGRATE_MIGRATE_H
#define ENGINE_MIGRATE_MIGRATE_H

#include "engine/common/base.h"

/* Adds the missing tables and fields of one member. It needs no session. */
enum ff_rc migrate_add_parts(struct engine *, bool *applied, struct ff_error *) MUST_USE;
/* Raises one member to RECORD_OLDEST, if it is below that. */
enum ff_rc migrate_raise_to_oldest(struct engine *, bool *applied, struct ff_error *) MUST_USE;
/* Converts the old rows of one member. It writes nothing if there are none. */
enum ff_rc migrate_convert_rows(struct engine *, bool adopts_names, struct ff_error *) MUST_USE;

/* The other functions take home, or the only engine of a store without shards. */

/* Whether migrate_finish has work that needs every shard. */
enum ff_rc migrate_is_pending(struct engine *home, bool *is_pending, struct ff_error *) MUST_USE;
/* Runs the remaining steps, after the members have opened their sessions and before they start. */
enum ff_rc migrate_finish(struct engine *home, bool is_pending, struct ff_error *) MUST_USE;

#endif
