/*
 * Concurrency limits, rate limits and fair scheduling. A limit caps how many runs execute at the same time, or how many
 * start in a time window.
 *
 * A run names up to four limits when it is submitted. A name can be plain, such as `openai`, or have a key, such as
 * `tenant:acme`. A definition of `tenant` limits all of its keys together. A definition of `tenant:*` limits each key
 * separately, and a definition of `tenant:acme` overrides `tenant:*` for that key. A run waits for a limit that has
 * never been defined, unless another limit with the same name is, such as `tenant:acme` for `tenant:bolt`.
 *
 * A claim takes a slot in all of the run's limits or in none. If a limit is full, the run waits without slowing down
 * other claims, and becomes eligible as soon as there is capacity.
 *
 * A run can also name a share. Workers take runs from the shares of a queue in turn, according to their weights.
 */
#ifndef FLOWFABRIC_LIMIT_H
#define FLOWFABRIC_LIMIT_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Defines a limit or replaces its definition. Set at least one of these fields:
 * - `running`: the maximum number of concurrent leases. A run releases its slot while it sleeps, is suspended or backs
 *  off before a retry.
 * - `open`: the maximum number of runs that have started and not finished, including sleeping runs. A value of 1 makes
 *  the limit a mutex. A child run shares its parent's slot.
 * - `per`: up to 4 time windows, each with the maximum number of attempts that can start in it, such as `1m=500` or
 *  `1m=500,1d=100000`.
 *
 * The bounds in `keep_bounds` keep their values if you leave their fields unset. The limit must then be defined, and at
 * least one bound must remain. To apply a person's edit, use edit_limit, which can tell 0 from an absent bound.
 *
 * Raising a limit takes effect immediately. Lowering a limit affects later claims and never interrupts a run.
 *
 * Outcomes: created, updated, already_satisfied.
 *
 * Errors: invalid_input.
 */
struct ff_set_limit_args {
  uint32_t size;
  struct ff_str limit;    /* `openai`, `tenant`, `tenant:acme` or `tenant:*` */
  uint32_t running, open; /* 0 = not set */
  struct ff_str per;
  struct ff_strs keep_bounds FF_OMIT_EMPTY; /* any of `running`, `open` and `per` */
};
struct ff_set_limit_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_limit, .summary = "Creates or changes a named concurrency or rate limit",
             .class = "write", .scopes = "admin", .audit = "always", .required = "limit",
             .outcomes = "created updated already_satisfied", .route = "definition");

/*
 * Deletes the bounds of a limit, which unblocks the runs that are waiting for it. Its name still counts as defined, so
 * later runs don't wait either.
 *
 * Outcomes: deleted, already_satisfied.
 *
 * Errors: invalid_input.
 */
struct ff_delete_limit_args {
  uint32_t size;
  struct ff_str limit;
};
struct ff_delete_limit_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(delete_limit, .summary = "Deletes a named limit", .class = "write", .scopes = "admin",
             .audit = "always", .required = "limit", .outcomes = "already_satisfied deleted",
             .route = "definition");

struct ff_limit {
  struct ff_str limit FF_ALWAYS;
  bool
      defined; /* it has bounds, by its own name or by `name:*`; if not, `waits` means that it was never defined */
  bool inherited; /* its bounds are those of `name:*` */
  uint32_t max_running, max_open; /* 0 = unlimited */
  struct ff_str per;
  uint32_t running, open; /* slots in use */
  bool waits;             /* runs may be waiting for this limit */
  int64_t room_at;        /* when capacity next becomes available; 0 = not through the passage of time alone */
  struct ff_str waiting_lane_id, waiting_share; /* the queue and share of some of the waiting runs */
};
struct ff_limits {
  const struct ff_limit *items;
  size_t count;
};

/*
 * Changes or removes some bounds of a defined limit, and keeps the others. A key that follows `name:*` gets a
 * definition of its own. Removing the last bound deletes the definition, as delete_limit does. The edit defines a
 * limit only if `expected` says that all three bounds were not set.
 *
 * Outcomes: updated, deleted, already_satisfied.
 *
 * Errors: limit_not_found; invalid_input (also for a bound of 0); state_changed, if the edit would replace another
 * value than the expected one.
 */
struct ff_edit_limit_args {
  uint32_t size;
  struct ff_str limit;
  bool has_running;
  uint32_t running;
  bool has_open;
  uint32_t open;
  struct ff_str per;
  struct ff_strs remove FF_OMIT_EMPTY; /* any of `running`, `open` and `per` */
  struct ff_pairs expected FF_OMIT_EMPTY; /* those bounds as the caller saw them; empty = not set */
};
struct ff_edit_limit_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_limit before FF_ALWAYS, after FF_ALWAYS; /* only the name and the bounds */
};
FF_OPERATION(edit_limit, .summary = "Changes or removes some bounds of a named limit",
             .class = "write", .scopes = "admin", .audit = "always", .required = "limit",
             .outcomes = "updated deleted already_satisfied", .route = "definition");

/*
 * Lists limits, sorted by name. `limit` is the page size (0 = 100, at most 1,000). To fetch the next page, pass the
 * previous page's next_cursor as `cursor`. A call examines up to 10,000 limits, so a filtered page can be short or
 * empty although more follow.
 *
 * Errors: invalid_input.
 */
struct ff_list_limits_args {
  uint32_t size;
  struct ff_str cursor;
  uint32_t limit;
  struct ff_str only;     /* `waiting` for limits that hold runs, or `defined` for those with own bounds */
  struct ff_str contains; /* a part of the name, or the whole value behind a hashed key */
  struct ff_str name;     /* only this limit and its `name:*` */
};
struct ff_list_limits_result {
  struct ff_memory *memory;
  struct ff_limits limits;
  struct ff_str next_cursor; /* absent = the last page */
  /* Empty, or one for each limit. If limit_by has hashed a key, its label has the original value instead, provided that
   * a waiting or running run has it in an input that is neither encrypted nor secret. Other labels are empty. */
  struct ff_strs labels FF_OMIT_EMPTY;
};
FF_OPERATION(list_limits, .summary = "Lists named limits and their current usage", .class = "read",
             .scopes = "read", .route = "all");

/*
 * Sets the weight of a share: the number of turns that it gets for each turn of a share with the default weight.
 *
 * Outcome: updated.
 *
 * Errors: invalid_input.
 */
struct ff_set_share_args {
  uint32_t size;
  struct ff_str lane_id, share; /* empty share = the default share, for runs that name none */
  uint32_t weight;              /* 1 to 1,000 */
};
struct ff_set_share_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_share, .summary = "Sets the weight of a share in fair scheduling",
             .class = "write", .scopes = "admin", .audit = "always", .required = "lane_id weight",
             .outcomes = "updated", .route = "definition");

#ifdef __cplusplus
}
#endif
#endif
