/*
 * Validates the names of limits and shares, and encodes them as a place.
 *
 * A run's place is a list of parts, separated by spaces. Limits without a key come first, including the base name of
 * each keyed limit. Then come `/share` and the limits with a key. A `^` before a limit means that the run shares the
 * `open` slot of an ancestor with the same limit.
 *
 * The place of a node in the admission tree has more parts. For runs that were submitted without a lane, it begins with
 * `=` and the hash of the task. If there is no share, a bare `/` precedes keys and budgets. For runs with budgets, it
 * ends with `$` and their IDs. A requeued run adds `$~` and its time.
 */
#ifndef OP_VALUES_PLACE_H
#define OP_VALUES_PLACE_H

#include "base/base.h"
#include "base/submit_limits.h"
#include "flowfabric/error.h"

enum { PLACE_PARTS_MAX = 2 * LIMITS_MAX + 4 };

/* Accepts `name` or `name:key`. If `all` is set, also accepts `name:*`, which matches every key. */
enum ff_rc limit_name_check(struct ff_str name, const char *field, bool all,
                            struct ff_error *) MUST_USE;
enum ff_rc share_check(struct ff_str share, const char *field, struct ff_error *) MUST_USE;

/* *out is absent if there are no limits and no share. */
enum ff_rc place_make(struct ff_strs limits, struct ff_str share, struct arena *,
                      struct ff_str *out, struct ff_error *) MUST_USE;
/* Replaces the limits of *place if any are given, and its share if one is given. Each leaves the other as it is. */
enum ff_rc place_override(struct ff_strs limits, struct ff_str share, struct arena *,
                          struct ff_str *place, struct ff_error *) MUST_USE;
/* The next part; false at the end. */
bool place_next(struct ff_str *rest, struct ff_str *part);
static inline bool part_is_share(struct ff_str part) { return part.ptr[0] == '/'; }
static inline bool part_is_kind(struct ff_str part) { return part.ptr[0] == '='; }
/* The task of runs that named their queue. For runs without a queue, the part has a single `=`. */
static inline bool part_is_task_in_queue(struct ff_str part) {
  return part.len > 1 && part.ptr[0] == '=' && part.ptr[1] == '=';
}
static inline bool part_is_budgets(struct ff_str part) { return part.ptr[0] == '$'; }
static inline bool part_is_time(struct ff_str part) { return text_starts_with(part, "$~"); }
static inline bool part_is_limit(struct ff_str part) {
  return !part_is_share(part) && !part_is_kind(part) && !part_is_budgets(part);
}
static inline bool part_is_parents(struct ff_str part) { return part.ptr[0] == '^'; }
static inline struct ff_str part_name(struct ff_str part) {
  bool marked = part.ptr[0] == '/' || part.ptr[0] == '^';
  return text_of(part.ptr + marked, part.len - marked);
}
struct ff_str part_of_kind(struct ff_str kind, struct arena *);
struct ff_str part_of_task_in_queue(struct ff_str task, struct arena *);
/* For a failure handler that the workers of its failed run's queue can also take. */
struct ff_str part_of_handler(struct ff_str task, struct ff_str queue, struct arena *);
/* The hash_fnv1a64 of the task's name, from any form of its part. */
uint64_t part_task_hash(struct ff_str part);
/* The hash_fnv1a64 of the queue in a handler's part, or 0. */
uint64_t part_queue_hash(struct ff_str part);
struct ff_str part_of_budgets(struct ff_str budget_ids, struct arena *);
/* The limits with a key that follow a run's share. Empty if the run has no share. */
struct ff_str place_after_share(struct ff_str place);
/* The place of the node for runs with that place. task_part may be empty. Bit N of `outer_keys` moves part N of
 * place_after_share in front of the share. */
struct ff_str place_of_queue(struct ff_str place, struct ff_str task_part, unsigned outer_keys,
                             struct ff_str budget_ids, struct arena *);
/* Whether all runs below the node belong to one share. Other nodes can hold runs of any share. */
bool place_has_one_share(struct ff_str place);
/* The place without its last part; empty when that is the only one. */
struct ff_str place_around(struct ff_str place);
/* The same place with a mark at each limit that `parents` names, too. */
struct ff_str place_of_child(struct ff_str place, struct ff_str parents, struct arena *);

/* The limits that the caller named, without the base names that were added for keyed limits. */
struct ff_strs place_limits(struct ff_str place, struct arena *);
/* Ignores their order. */
bool place_has_same_limits(struct ff_str place, struct ff_str other, struct arena *);
struct ff_str place_share(struct ff_str place); /* empty = none */

/* The name without its key. */
struct ff_str limit_base(struct ff_str name);
/* Turns `tenant:acme` into `tenant:*`. Returns false if the name has no key. */
bool limit_of_each(struct ff_str name, struct arena *, struct ff_str *out);

#endif
