/*
 * Collects unfinished runs into the groups of a shared count (op/args/backlog.h).
 */
#ifndef ENGINE_BACKGROUND_BACKLOG_GROUPS_H
#define ENGINE_BACKGROUND_BACKLOG_GROUPS_H

#include "op/op.h"
#include "op/tx/vec.h"

/* Zero-initialize it, and pass the same arena to every call. */
struct backlog_groups {
  VEC(struct counted_runs) groups;
  VEC(uint64_t) hashes;
  bool omits_limit_keys;
  bool is_incomplete; /* there were too many groups, or a shard was unreadable */
};
void backlog_groups_add(struct backlog_groups *, const struct counted_runs *, struct arena *);
struct shared_backlog shared_backlog_copy(const struct shared_backlog *, struct arena *);

/* Extends the times of `sum` to include those of `runs`. */
void counted_runs_merge_times(struct counted_runs *sum, const struct counted_runs *runs);
struct counted_runs counted_runs_copy(const struct counted_runs *, struct arena *);

#endif
