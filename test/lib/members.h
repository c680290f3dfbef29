/*
 * Finds the members of a sharded store, for tests that bypass its front.
 */
#ifndef TEST_LIB_MEMBERS_H
#define TEST_LIB_MEMBERS_H

#include "engine/shards/shards.h"

/* An engine without shards is its own only member. */
static inline struct engine *shards_member(struct engine *e, uint32_t index) {
  return e->config.shard_count ? shards_of(e)->members[index].engine : e;
}

#endif
