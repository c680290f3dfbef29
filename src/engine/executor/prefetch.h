/*
 * The rows that an engine reads while it opens a network store, loaded in one round trip.
 *
 * The prefetch answers a read only if it has all of its rows, so a read that it doesn't expect just costs a round trip.
 * It ends with the engine's first write, and before the engine starts its threads.
 */
#ifndef ENGINE_EXECUTOR_PREFETCH_H
#define ENGINE_EXECUTOR_PREFETCH_H

#include "engine/executor/read_batch.h"

/* Loads the rows that `extra` declares, and those for the store's time, settings, secret and rollback window. Keeps
 * nothing if a row is corrupt, because each step has its own rule for that. */
enum ff_rc prefetch_begin(struct engine *, const struct op_code *extra, struct ff_error *) MUST_USE;
void prefetch_end(struct engine *);

/* Like read_step, and like reader_fetch for one row. They read the store unless the rows were prefetched. */
enum ff_rc prefetch_read(struct engine *, enum op_id, const void *args, void *result,
                         struct arena *, struct ff_error *) MUST_USE;
enum ff_rc prefetch_get(struct engine *, struct record_get *, struct arena *,
                        struct ff_error *) MUST_USE;

/* These two return false if the prefetch cannot tell. */
bool prefetch_lacks_setting(struct engine *, const char *name);
/* Whether the operation would succeed and write nothing. */
bool prefetch_makes_redundant(struct engine *, enum op_id, const void *args);

#endif
