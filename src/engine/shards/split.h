/*
 * Divides the items of a call among the shards, and maps each shard's results back to their order.
 */
#ifndef ENGINE_SHARDS_SPLIT_H
#define ENGINE_SHARDS_SPLIT_H

#include "engine/shards/shards.h"

struct split {
  struct arena *arena;
  size_t capacity;
  uint32_t counts[SHARDS_MAX];
  uint32_t *positions[SHARDS_MAX]; /* where each item of a shard is in the call's list */
};

struct split *split_new(struct routed_call *call, size_t capacity);
void split_add(struct split *split, const struct shard *shard, size_t position);
/* Returns copies of the items that belong to one shard. */
void *split_items(const struct split *split, uint32_t shard, const void *items, size_t item_size);
/* The same for a list such as struct command_list, which it changes in place. */
#define SPLIT_LIST(split, shard, list)                                                             \
  ((list).items = split_items(split, shard, (list).items, sizeof *(list).items),                   \
   (list).count = (split)->counts[shard])

/* Checks the arguments of a write as a whole, so that no shard applies a part of an invalid call. */
enum ff_rc route_validate(struct routed_call *call) MUST_USE;

#endif
