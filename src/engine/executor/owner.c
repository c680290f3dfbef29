/*
 * Calls the owner of a member or a view, with fallbacks for other engines: see owner.h.
 */
#include "engine/executor/owner.h"

#include "engine/executor/read.h"
#include "engine/executor/state.h"

struct engine *engine_member(const struct engine *e, uint32_t index) {
  struct executor *executor = executor_of(e);
  return executor->owner ? executor->owner->member(executor->shard, index)
                         : (struct engine *)(uintptr_t)e;
}

struct engine *engine_home(const struct engine *e) {
  return e->viewed_home ? e->viewed_home : engine_member(e, e->config.shard_count);
}

bool engine_is_readable(const struct engine *e) {
  struct executor *executor = executor_of(e);
  return !executor->owner || executor->owner->is_readable(executor->shard);
}

struct engine *view_member(const struct engine *e, uint32_t index) {
  const struct engine *home = e->viewed_home;
  return home && index <= home->config.shard_count ? engine_member(home, index) : NULL;
}

bool view_is_partial(const struct engine *e) {
  const struct engine *home = e->viewed_home;
  return home && executor_of(home)->owner->is_partial(executor_of(home)->shard);
}

enum ff_rc view_read_available(struct engine *e, enum op_id op, const void *args, void *result,
                               struct arena *arena, struct ff_error *error) {
  const struct engine *home = e->viewed_home;
  return home ? executor_of(home)->owner->read_available(executor_of(home)->shard, op, args, result,
                                                         arena, error)
              : read_step(e, op, args, result, arena, error);
}
