/*
 * The view: a read-only engine on the union of a sharded store's members (union.h).
 *
 * It runs the operations that read all shards, and has the search index, the subscriptions and the
 * sampled metrics of the whole store. It has no scanners, and uses home's clock.
 */
#ifndef ENGINE_SHARDS_VIEW_H
#define ENGINE_SHARDS_VIEW_H

#include "engine/shards/shards.h"

/* The members must be open. Call view_close also after an error. */
enum ff_rc view_open(struct shards *shards, struct ff_error *error) MUST_USE;
/* The shard has replaced its stand-in. */
void view_add_member(struct shard *shard);
void view_close(struct shards *shards);

/* See engine_owner.read_available. */
enum ff_rc view_read_readable(struct shard *home, enum op_id op, const void *args, void *result,
                              struct arena *arena, struct ff_error *error) MUST_USE;

#endif
