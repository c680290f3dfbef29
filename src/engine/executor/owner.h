/*
 * The one interface from a member of a sharded store to its owner, which shards/member.c implements. An engine that
 * isn't a member has no owner.
 *
 * The owner is set before the member's threads start, and cleared after they have stopped. Each callback gets the
 * member's handle. Unless its comment says otherwise, no lock is held and the callback must not block.
 */
#ifndef ENGINE_EXECUTOR_OWNER_H
#define ENGINE_EXECUTOR_OWNER_H

#include "engine/common/base.h"

struct effects;
struct shard;

struct engine_owner {
  /* Replaces store_apply, so that a commit without a response is noticed. The batch's leader calls
   * it, and it blocks. */
  enum ff_rc (*apply)(struct shard *, struct store_session *writer, struct store_group *,
                      uint32_t count, struct ff_error *);
  /* The batch's leader calls it before any caller has a response. `changes` is NULL unless a commit
   * was or may have been applied. */
  void (*after_batch)(struct shard *, const struct record_changes *changes, const struct effects *);
  /* Releases what other shards store for these expired keys. The thread that sweeps calls it, and
   * it blocks. That thread may hold the test clock's lock for duties. */
  enum ff_rc (*release_keys)(struct shard *, const struct list_stale_idempotency_result *,
                             struct ff_error *);
  /* A limit needs an exchange of permits. It has the same thread and lock as release_keys. */
  void (*limits_due)(struct shard *);
  /* Whether a write or duty is between two members, and whether a claim waits. `worker` is from
   * test_clock_worker, or 0 for any worker. Home's service thread calls both, with home's lock and
   * the test clock's locks held. */
  bool (*is_busy)(struct shard *);
  bool (*has_waiting_claim)(struct shard *, uint64_t worker);
  /* Whether this member can be read. Any thread. */
  bool (*is_readable)(const struct shard *);
  /* Whether a member can't be read. Any thread of the view calls it with home's handle. */
  bool (*is_partial)(struct shard *);
  /* read_step on the view, without such members. It is called like is_partial, and blocks. */
  enum ff_rc (*read_available)(struct shard *, enum op_id, const void *args, void *result,
                               struct arena *, struct ff_error *);
  /* Another engine has changed the member. Any thread calls it, possibly with a lock of the store,
   * so it must only set flags and wake threads. */
  void (*hinted)(struct shard *, const struct store_hint *);
  /* The member's scanners were started after the open, by the calling thread. */
  void (*scanners_started)(struct shard *);
  /* Returns shard `index`, or home for config.shard_count. Any thread, with any lock. */
  struct engine *(*member)(struct shard *, uint32_t index);
};

/* A member of the engine's store. An engine without an owner is its own only member. */
struct engine *engine_member(const struct engine *, uint32_t index);
/* Home for a member or a view, and otherwise the engine itself. */
struct engine *engine_home(const struct engine *);
/* False only for a member that is known to be down. */
bool engine_is_readable(const struct engine *);
/* The members that a view reads. NULL after the last, and for any other engine. */
struct engine *view_member(const struct engine *, uint32_t index);
/* Whether the engine is a view with a member that can't be read. */
bool view_is_partial(const struct engine *);
/* Like read_step, but a view omits the members that can't be read. */
enum ff_rc view_read_available(struct engine *, enum op_id, const void *args, void *result,
                               struct arena *, struct ff_error *) MUST_USE;

#endif
