/*
 * Opens the members of a sharded store. Every shard has an engine at all times, which is a stand-in until the shard
 * is open.
 *
 * The thread that opens or closes the front calls these functions, except for shard_open_late. They block, so no
 * lock may be held.
 */
#ifndef ENGINE_SHARDS_OPEN_H
#define ENGINE_SHARDS_OPEN_H

#include "engine/shards/shards.h"

/* These run between the phases of boot.h. If there is a layout, reading it makes the engine home. */
enum ff_rc shards_create_layout(struct engine *e, struct ff_error *error) MUST_USE;
enum ff_rc shards_read_layout(struct engine *e, struct ff_error *error) MUST_USE;

struct engine *shard_new_stand_in(struct shard *shard);
enum ff_rc shards_start_members(struct shards *shards, struct ff_error *error) MUST_USE;
/* Replaces the stand-in of a shard that was unavailable at the start. Only its probe calls this. */
enum ff_rc shard_open_late(struct shard *shard, struct ff_error *error) MUST_USE;
/* Waits for an unfinished first attempt, and discards its engine. */
void shard_stop_opener(struct shard *shard);

#endif
