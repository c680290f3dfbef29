/*
 * The queues of work that names limits or a share (doc/guides/concurrency.md).
 *
 * Waiting work never moves. It stands in the queue of those that pass the same limits and share; queues stand in
 * queues, those of limits that many pass outside. A claim goes down queues that are open. It closes one whose limit it
 * finds full and marks one in which it finds nothing, so that no claim looks there again until a place comes back or
 * work arrives. So a claim costs the same however much is held back, and an end writes the queues of its limits only.
 *
 * The rank of a queue is a bound: no work in it comes earlier. A claim that finds its first work later corrects it.
 * Queues inside that of a share keep no turn: each claim would outdate them all.
 *
 * doc/internals/admission-tree.md explains the tree with an example.
 */
#ifndef OP_LIMIT_QUEUE_H
#define OP_LIMIT_QUEUE_H

#include "op/execution/execution.h"
#include "op/limit/limit.h"
#include "record/admission.h"

/* The next claim of an execution begins its first attempt, another one, or the rest of one. That decides which places
 * and starts it takes, so executions of different stages wait in queues of their own. */
enum queue_stage { QUEUE_FIRST, QUEUE_RETRY, QUEUE_RESUMED, QUEUE_STAGES };

/* In a named queue, this many bytes of a node's ID don't depend on the task. Ties are therefore broken alike for all
 * tasks, which keeps the runs of one limit key in order (queue_walk.c). */
enum { QUEUE_ID_PATH_BYTES = 8 };

struct queue_rank {
  int64_t turn; /* of its share */
  int32_t priority;
  int64_t created_at;
};
bool queue_rank_before(struct queue_rank, struct queue_rank);
static inline struct queue_rank queue_rank_of(const struct queue *q) {
  return (struct queue_rank){q->turn, q->priority, q->created_at};
}

/* As the queue of that place keeps it. */
static inline struct queue_rank queue_rank_at(struct ff_str place, struct queue_rank rank) {
  if (place_has_one_share(place_around(place))) rank.turn = 0;
  return rank;
}

/* The outermost queue of a lane, for work that requires this. */
struct uuid queue_root(struct arena *, struct ff_str lane_id, struct ff_str required);
static inline struct ff_str queue_name(const struct queue *q) { /* the part that is its own */
  size_t around = place_around(q->place).len;
  size_t from = around ? around + 1 : 0;
  return text_of(q->place.ptr + from, q->place.len - from);
}
/* Work at that stage wants this of the limit in that part of its place. */
struct limit_want limit_wants(enum queue_stage, struct ff_str part);
static inline struct limit_want queue_wants(const struct queue *q) {
  return limit_wants((enum queue_stage)q->stage, queue_name(q));
}
enum queue_stage queue_stage_of(const struct execution *);

/* Whether the run waits in the admission tree when it is ready. */
static inline bool execution_uses_tree(const struct execution *x) {
  return x && (x->place.len || x->requeued_at);
}

/* The first limit in the way of work that waits its turn; `name` absent: there is none. */
struct queue_refusal {
  struct ff_str name, words;
  int64_t free_at; /* INT64_MAX: when a place comes back */
};
enum ff_rc queue_refusal(struct tx *, const struct execution *, struct queue_refusal *) MUST_USE;
/* For claims by id: execution_not_eligible behind a full limit. */
enum ff_rc queue_check_room(struct tx *, const struct execution *, struct ff_error *) MUST_USE;
/* The first limit that it names and nobody has defined; absent when there is none. */
enum ff_rc queue_undefined(struct tx *, const struct execution *, struct ff_str *name) MUST_USE;
/* execution_public_state, or rate_limited behind a full limit or an exhausted budget. */
enum ff_rc queue_shown_state(struct tx *, const struct execution *, uint8_t *state) MUST_USE;

/* Opens a queue whose limit or budget has room again; so many in one commit. */
enum { QUEUES_OPENED_MAX = 256 };
enum ff_rc queue_open(struct tx *, const struct queue *) MUST_USE;

/* Makes a staged, waiting run reachable, whichever nodes of its path are missing or idle. */
enum ff_rc queue_restore_path(struct tx *, struct execution *) MUST_USE;

/* Removes one that has nothing in it. */
enum ff_rc queue_remove(struct tx *, const struct queue *) MUST_USE;
/* Removes the empty queues of a requirement, into which no claim may ever look again. *left: what stays; unseen are
 * those that are left to the next commit. */
enum queues_left { QUEUES_NONE, QUEUES_UNSEEN, QUEUES_WITH_WORK };
enum ff_rc queues_prune(struct tx *, struct ff_str lane_id, struct ff_str required,
                        enum queues_left *left) MUST_USE;

/* Does it take a place among those that run? Among those that have begun and not ended? */
bool execution_runs(const struct execution *);
bool execution_is_open(const struct execution *);
static inline bool queue_same_limits(const struct execution *a, const struct execution *b) {
  return text_equal(a->place, b->place);
}
/* The queue in which an execution waits and those around it, as new rows that no claim has looked into; how many. */
uint32_t queue_rows(struct arena *, const struct execution *, struct queue rows[PLACE_PARTS_MAX]);
/* The number of paths that the run could have. They depend on the store's format and on the
 * definitions of limits at the time when the run began to wait. */
unsigned queue_path_variants(const struct execution *);
/* Like queue_rows, for one of those paths. */
uint32_t queue_path(struct arena *, const struct execution *, unsigned variant,
                    struct queue rows[PLACE_PARTS_MAX]);

/* After each operation, for every execution that names limits or a share and was changed: takes and gives back places,
 * and puts it where it waits. before NULL: it is new; after NULL: it is gone. */
enum ff_rc queue_follow(struct tx *, const struct execution *before,
                        struct execution *after) MUST_USE;

#endif
