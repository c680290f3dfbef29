/*
 * The authenticated identity behind a call, and the names that it is limited to.
 *
 * A caller is immutable and reference-counted. NULL is the unlimited actor `local`, which is a process that has the
 * store itself. Each thread has a current caller, which the engine attaches to the calls that the thread makes. It is
 * never an argument of an operation, so no request can set it.
 */
#ifndef BASE_CALLER_H
#define BASE_CALLER_H

#include "base/base.h"

#define ACTOR_MAX_BYTES 261 /* "user:" and 256 bytes */

/* The lists of one token or group. Each item is a name, or a prefix followed by `*`. */
struct name_limits {
  struct ff_strs tasks, queues, events;
};

struct caller {
  struct ff_str actor; /* NUL-terminated */
  struct ff_strs groups;
  const struct name_limits *limits; /* any one of them may allow a name */
  size_t limit_count;               /* 0 = unlimited */
  bool may_operate;                 /* it has the scope operate or admin */
};

/* Returns a deep copy with one reference. Only such copies, caller_anonymous and NULL may be passed below. */
const struct caller *caller_new(const struct caller *fields);
const struct caller *caller_retain(const struct caller *);
void caller_release(const struct caller *);
/* A request without an API token or a user. It can still present the token of a waitpoint or a stream. */
extern const struct caller caller_anonymous;

const struct caller *caller_current(void);
/* Sets the thread's current caller without retaining it. Returns the previous one, which must be restored. */
const struct caller *caller_swap(const struct caller *);

static inline struct ff_str caller_actor(const struct caller *caller) {
  return caller ? caller->actor : TEXT_LIT("local");
}
static inline bool caller_is_limited(const struct caller *caller) {
  return caller && caller->limit_count;
}
bool caller_in_group(const struct caller *, struct ff_str group);

/* ---- caller_limits.c ---- */
bool names_match(struct ff_strs patterns, struct ff_str name);
bool names_match_all(struct ff_strs patterns);
bool name_limits_allow_task(const struct name_limits *, struct ff_str task);
/* These are all true for an unlimited caller. */
bool caller_allows_run(const struct caller *, struct ff_str task, struct ff_str queue);
/* In at least one queue. */
bool caller_allows_task(const struct caller *, struct ff_str task);
/* In every queue, so the task's own queue need not be looked up. */
bool caller_owns_task(const struct caller *, struct ff_str task);
/* For at least one task. */
bool caller_allows_queue(const struct caller *, struct ff_str queue);
/* For every task. */
bool caller_owns_queue(const struct caller *, struct ff_str queue);
bool caller_allows_event(const struct caller *, struct ff_str event);
bool callers_have_same_limits(const struct caller *, const struct caller *);

#endif
