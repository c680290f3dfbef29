/*
 * What the rest of the engine calls on a sharded store. shards.h describes its structure.
 */
#ifndef ENGINE_SHARDS_HOOKS_H
#define ENGINE_SHARDS_HOOKS_H

#include "engine/engine.h"

struct effects;
struct shard;
struct shards;

/* Steps of engine_boot. If there is a layout, reading it makes the engine home. */
enum ff_rc shards_reject_emptied_home(struct engine *e, struct ff_str url,
                                      struct ff_error *error) MUST_USE;
enum ff_rc shards_create_layout(struct engine *e, struct ff_error *error) MUST_USE;
enum ff_rc shards_read_layout(struct engine *e, struct ff_error *error) MUST_USE;
/* Opens the shards and starts all members. Owns `home` from now on, even after an error. */
enum ff_rc shards_open(struct engine *home, struct ff_str url, struct engine **front,
                       struct ff_error *error) MUST_USE;

/* The functions of engine.h, for the front. */
enum ff_rc shards_call(struct shards *shards, enum op_id op, const void *args, void *result,
                       struct ff_error *error) MUST_USE;
enum ff_rc shards_call_async(struct shards *shards, enum op_id op, const void *args,
                             engine_done_fn *done, void *user, struct ff_error *error) MUST_USE;
bool shards_end_wait(struct shards *shards, const void *user);
bool shards_step(struct shards *shards, int64_t now);
bool shards_quiesce(struct shards *shards, int64_t grace_ms);
void shards_close(struct shards *shards);

/* Starts the scanners of one member, or of an ordinary engine. */
void member_start_scanners(struct engine *member);

#endif
