/*
 * Distinguishes a member that has lost its data from a new one.
 *
 * Each member has a setting that names its place in the store. Home gets its setting last, so from then on a member
 * without one has been emptied. An emptied home is recognized by its shards.
 */
#ifndef ENGINE_SHARDS_MEMBERSHIP_H
#define ENGINE_SHARDS_MEMBERSHIP_H

#include "engine/shards/shards.h"

#define MEMBERSHIP_ADVICE "restore it, or run `FF_RECREATE_SHARDS=1 ff schema` to accept the loss"

/* Sets shards.has_membership. Call it before any shard is opened. */
enum ff_rc membership_load(struct shards *shards, struct ff_error *error) MUST_USE;
/* Checks the setting of a member that has just been opened, or saves it if that is allowed. */
enum ff_rc membership_join(struct engine *member, bool is_starting,
                           struct ff_error *error) MUST_USE;
/* Both fail if the member has been emptied. */
enum ff_rc membership_verify(const struct shards *shards, struct store_session *reader,
                             struct ff_error *error) MUST_USE;
enum ff_rc membership_check(struct engine *member, struct ff_error *error) MUST_USE;
bool membership_is_lost(const struct ff_error *error);

/* The same checks for backups, restores and moves, which have no engine. */
enum ff_rc membership_check_home(struct store *home, struct ff_str url,
                                 struct ff_error *error) MUST_USE;
enum ff_rc membership_check_shard(struct store_session *home, struct store_session *shard,
                                  uint32_t index, struct ff_error *error) MUST_USE;
/* Saves the setting of a member that a copy has filled. Home's index is `count`. */
enum ff_rc membership_save(struct store_session *reader, struct store_session *writer,
                           uint32_t index, uint32_t count, struct ff_error *error) MUST_USE;

/* Fails if the engine's store is empty although it was the home of shards that still exist. */
enum ff_rc shards_reject_emptied_home(struct engine *e, struct ff_str url,
                                      struct ff_error *error) MUST_USE;

#endif
