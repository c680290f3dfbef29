/*
 * What the rest of the engine calls on a sharded store. shards.h describes its structure.
 */
#ifndef ENGINE_SHARDS_HOOKS_H
#define ENGINE_SHARDS_HOOKS_H

#include "engine/engine.h"

struct effects;
struct shard;
struct shards;

/* The engine whose calls are routed. On an ordinary store, that is the engine itself. */
struct engine *engine_front(struct engine *e);
/* Member 0 to config.shard_count of the engine's store. An ordinary engine is its only member. */
struct engine *shards_member(const struct engine *e, uint32_t index);
/* The members that a view reads. NULL after the last, and for any other engine. */
struct engine *view_member(const struct engine *e, uint32_t index);
/* Whether the engine is a view with a member that can't be read. */
bool view_is_partial(const struct engine *e);
/* Names the unhealthy members of a member's store, with the causes. Empty if there are none. */
struct ff_str shards_describe_unhealthy(const struct engine *e, struct arena *arena);
/* Like read_step, but a view omits the members that can't be read. */
enum ff_rc view_read_available(struct engine *e, enum op_id op, const void *args, void *result,
                               struct arena *arena, struct ff_error *error) MUST_USE;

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

/* store_apply for a member, so that a commit without a response is noticed. */
enum ff_rc shard_apply(struct shard *shard, struct store_session *writer, struct store_group *group,
                       uint32_t count, struct ff_error *error) MUST_USE;
/* A commit of the member was or may have been applied. Its callers have no response yet. */
void shard_committed(struct shard *shard, const struct record_changes *changes,
                     const struct effects *effects);
/* Claims of the member have left the runs in `effects->declined` for other workers. */
void shard_runs_declined(struct shard *shard, const struct effects *effects);
/* Another engine has changed the member. Must only set flags and wake threads. */
void shard_hinted(struct shard *shard, const struct store_hint *hint);
/* Starts the scanners of one member, or of an ordinary engine. */
void member_start_scanners(struct engine *member);
/* The member's scanners were started after the open. */
void shard_scanners_started(struct shard *shard);

/* For the test clock: whether a write or duty is between two members, and whether a claim waits.
 * `worker` is the FNV hash of an instance ID, or 0 for any worker. */
bool shards_are_busy(struct shard *member);
bool shards_have_waiting_claim(struct shard *member, uint64_t worker);

#endif
