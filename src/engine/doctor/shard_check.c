/*
 * The health and placement of shards: see shard_check.h.
 */
#include "engine/doctor/shard_check.h"

#include "engine/executor/state.h"
#include "engine/shards/shards.h"
#include "store/calls.h"

struct spread {
  const struct store_use *busiest; /* a shard of the primary that has the most */
  uint32_t most, fewest;           /* shards on one primary */
  uint32_t used_primaries;
};

static struct spread measure_spread(const struct store_use *shards, uint32_t count) {
  struct spread spread = {.busiest = shards, .fewest = count};
  for (uint32_t i = 0; i < count; i++) {
    uint32_t together = 0;
    for (uint32_t other = 0; other < count; other++) {
      if (strcmp(shards[i].node, shards[other].node) != 0) continue;
      if (!together++ && other == i) spread.used_primaries++;
    }
    if (together < spread.fewest) spread.fewest = together;
    if (together < spread.most) continue;
    spread.most = together;
    spread.busiest = &shards[i];
  }
  if (spread.used_primaries < shards->primaries) spread.fewest = 0;
  return spread;
}

enum ff_rc shard_check(const struct engine *home, struct arena *arena, struct ff_check *check,
                       struct ff_error *error) {
  uint32_t count = home->config.shard_count;
  for (uint32_t i = 0; i <= count; i++) shard_inspect(executor_of(engine_member(home, i))->shard);
  check->status = FF_check_status_fail;
  check->detail = shards_describe_unhealthy(home, arena);
  if (check->detail.len) return FF_OK;
  struct store_use *shards = ARENA_ARRAY(arena, struct store_use, count);
  for (uint32_t i = 0; i < count; i++)
    TRY(store_room(engine_member(home, i)->store, &shards[i], error));
  struct spread spread = measure_spread(shards, count);
  check->status = FF_check_status_ok;
  if (spread.most > spread.fewest + 1) {
    check->status = FF_check_status_warn;
    check->detail =
        arena_printf(arena,
                     "%s has %u of the %u shards, and another primary has %u; migrate "
                     "hash slot %u to that primary to spread the load",
                     spread.busiest->node, spread.most, count, spread.fewest, spread.busiest->slot);
  } else if (shards->primaries > 1) {
    check->detail = arena_printf(arena, "%u shards on %u primaries, of %u in the cluster", count,
                                 spread.used_primaries, shards->primaries);
  } else {
    check->detail = arena_printf(arena, "%u shards on one server", count);
  }
  return FF_OK;
}
