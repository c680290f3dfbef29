/*
 * Creates an engine on one store, and opens it in phases. engine.c implements it. open.c and shards/open.c call the
 * phases in the order in which they are declared, with their own steps in between.
 *
 * The engine has no threads before engine_start, so the phases need no lock. Call engine_close after any error.
 */
#ifndef ENGINE_BOOT_H
#define ENGINE_BOOT_H

#include "engine/executor/operations.h"

/* `composites` has a row for each operation, and must outlive the engine. */
struct engine *engine_new(const struct engine_options *, const struct composite *composites);
/* Also reads the configuration from the options and the environment. */
enum ff_rc engine_open_store(struct engine *, struct ff_str url, struct ff_error *) MUST_USE;
/* Afterwards, the engine can run its own reads and writes. */
enum ff_rc engine_open_sessions(struct engine *, struct ff_str url, struct ff_error *) MUST_USE;
/* Saves the partition counts in a new store, and compares them in any other. */
enum ff_rc engine_check_deployment(struct engine *, struct ff_error *) MUST_USE;
/* Saves the first secret and the queues of FF_LANES. A shard copies both from home instead. */
enum ff_rc engine_seed(struct engine *, struct ff_error *) MUST_USE;
enum ff_rc engine_start(struct engine *, struct ff_error *) MUST_USE;

/* Starts the scanners after the open, even if they are marked as started. Any thread. */
void member_start_scanners(struct engine *member);
/* Fills in the stored partition counts where the configuration has none. With `compare`, the others
 * must equal the stored ones. */
enum ff_rc settle_partitions(struct engine *, bool compare, struct ff_error *) MUST_USE;

#endif
