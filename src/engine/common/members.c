/*
 * Finds the other engines of a sharded store. An unsharded engine is its own front and only member.
 */
#include "engine/shards/shards.h"

struct engine *engine_front(struct engine *e) { return e->shard ? e->shard->shards->front : e; }

struct engine *shards_member(const struct engine *e, uint32_t index) {
  const struct shards *shards = e->shard ? e->shard->shards : e->router;
  return shards ? shards->members[index].engine : (struct engine *)(uintptr_t)e;
}

struct engine *view_member(const struct engine *e, uint32_t index) {
  const struct engine *home = e->viewed_home;
  return home && index <= home->config.shard_count ? shards_member(home, index) : NULL;
}
