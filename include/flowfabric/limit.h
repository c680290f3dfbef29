/*
 * Limits by name and shares: how much of one kind may run at once or start in a span of time, and whose turn it is.
 *
 * Work names up to four limits when it is submitted, as `openai` or, with a key, `tenant:acme`. A definition of
 * `tenant` bounds all its keys together, one of `tenant:*` each of them, and a definition of `tenant:acme`
 * stands in place of that. A limit that nobody has defined bounds nothing. A claim takes a place of each limit or none;
 * work that finds one full waits without a cost to claims, and goes on as soon as there is room.
 *
 * Work may name a share, too: the shares of a lane take turns, by their weight.
 */
#ifndef FLOWFABRIC_LIMIT_H
#define FLOWFABRIC_LIMIT_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Defines a limit, or replaces its definition. At least one of three bounds:
 * running  so many leases at once; work that sleeps, is suspended or waits for its next try gives its place back
 * open     so many that have begun and not ended, sleeping ones included: 1 is a mutex. Children count with their
 *          parent
 * per      spans of time and how many attempts may begin in them: `1m=500` or `1m=500,1d=100000`; at most 4
 * More room acts at once, less on the next claims, never on what runs. outcome: created, updated, already_satisfied.
 * Errors: invalid_input.
 */
struct ff_set_limit_args {
  uint32_t size;
  struct ff_str limit;    /* `openai`, `tenant`, `tenant:acme` or `tenant:*` */
  uint32_t running, open; /* 0 = any number */
  struct ff_str per;
};
struct ff_set_limit_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_limit);

/* Removes a definition; work that waits for it goes on. outcome: deleted, already_satisfied. Errors: invalid_input. */
struct ff_delete_limit_args {
  uint32_t size;
  struct ff_str limit;
};
struct ff_delete_limit_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(delete_limit);

struct ff_limit {
  struct ff_str limit;
  bool defined; /* by its own name, or by `name:*`; else work names it, and nothing is bounded */
  uint32_t max_running, max_open; /* 0 = any number */
  struct ff_str per;
  uint32_t running, open; /* taken */
  bool waits;             /* work may wait for it */
  int64_t room_at;        /* when time will make room; 0 = not by itself */
  struct ff_str waiting_lane_id, waiting_share; /* of some of the work that waits */
};
struct ff_limits {
  const struct ff_limit *items;
  size_t count;
};
/* By name, `limit` a page (0 = 100, at most 1,000). cursor: next_cursor of the page before. Errors: invalid_input. */
struct ff_list_limits_args {
  uint32_t size;
  struct ff_str cursor;
  uint32_t limit;
};
struct ff_list_limits_result {
  struct ff_memory *memory;
  struct ff_limits limits;
  struct ff_str next_cursor; /* absent = the last page */
};
FF_OPERATION(list_limits);

/* How many turns a share takes for one of a share without a weight. outcome: updated. Errors: invalid_input. */
struct ff_set_share_args {
  uint32_t size;
  struct ff_str lane_id, share; /* share empty: work that names none */
  uint32_t weight;              /* 1 to 1,000 */
};
struct ff_set_share_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(set_share);

#ifdef __cplusplus
}
#endif
#endif
