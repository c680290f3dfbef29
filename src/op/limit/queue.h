/*
 * The admission tree, in which runs with limits or a share wait (doc/guides/concurrency.md). Its nodes are called
 * queues.
 *
 * A run waits in one node with all runs that have the same limits and share, and doesn't move when a limit fills up.
 * Limits that many runs have in common are nearest to the root. A claim descends through open nodes. It closes a node
 * whose limit is full and marks a node without claimable runs as idle, so that later claims skip the node until a slot
 * is released or a run arrives. The cost of a claim therefore doesn't depend on how many runs are held back, and
 * finishing a run writes only the nodes of its limits.
 *
 * A node's rank is a lower bound on the ranks of its runs. A claim that finds the bound too early corrects it. Nodes
 * below a share's node store no turn, because each claim would outdate all of them.
 *
 * doc/internals/admission-tree.md explains the tree with an example.
 */
#ifndef OP_LIMIT_QUEUE_H
#define OP_LIMIT_QUEUE_H

#include "op/execution/execution.h"
#include "op/limit/limit.h"
#include "record/admission.h"

/* A run's next claim starts its first attempt, starts a retry, or resumes an attempt. That determines which slots and
 * starts the run needs, so each stage has its own nodes. */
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

/* The rank as the node with that path stores it. */
static inline struct queue_rank queue_rank_at(struct ff_str place, struct queue_rank rank) {
  if (place_has_one_share(place_around(place))) rank.turn = 0;
  return rank;
}

/* The root of a lane's tree for this requirement set. */
struct uuid queue_root(struct arena *, struct ff_str lane_id, struct ff_str required);
static inline struct ff_str queue_name(const struct queue *q) { /* the last part of its path */
  size_t around = place_around(q->place).len;
  size_t from = around ? around + 1 : 0;
  return text_of(q->place.ptr + from, q->place.len - from);
}
/* The capacity that a run at this stage needs from the limit in `part`. */
struct limit_want limit_wants(enum queue_stage, struct ff_str part);
static inline struct limit_want queue_wants(const struct queue *q) {
  return limit_wants((enum queue_stage)q->stage, queue_name(q));
}
enum queue_stage queue_stage_of(const struct execution *);

/* Whether the run waits in the admission tree when it is ready. */
static inline bool execution_uses_tree(const struct execution *x) {
  return x && (x->place.len || x->requeued_at);
}

/* The first limit that blocks a waiting run. `name` is absent if there is none. */
struct queue_blocker {
  struct ff_str name, words;
  int64_t free_at; /* INT64_MAX if a slot must be released first */
};
enum ff_rc queue_blocker(struct tx *, const struct execution *, struct queue_blocker *) MUST_USE;
/* For claims by ID: fails with execution_not_eligible if one of the run's limits is full. */
enum ff_rc queue_check_room(struct tx *, const struct execution *, struct ff_error *) MUST_USE;
/* execution_public_state, or rate_limited if a full limit or an exhausted budget blocks the run. */
enum ff_rc queue_shown_state(struct tx *, const struct execution *, uint8_t *state) MUST_USE;

/* Reopens a node whose limit or budget has capacity again. A limit or budget reopens at most this many at a time. */
enum { QUEUES_OPENED_MAX = 256 };
enum ff_rc queue_open(struct tx *, const struct queue *) MUST_USE;
/* Before a shard closes a node only to fetch its first permit, requests the other permits of the node's first run. */
enum ff_rc queue_request_inner_permits(struct tx *, const struct queue *) MUST_USE;

/* Makes a staged, waiting run reachable, whichever nodes of its path are missing or idle. */
enum ff_rc queue_restore_path(struct tx *, struct execution *) MUST_USE;

/* Deletes an empty node. */
enum ff_rc queue_remove(struct tx *, const struct queue *) MUST_USE;
/* Deletes the empty nodes of a requirement set, which claims may never visit again. *left reports what remains.
 * QUEUES_UNSEEN means that some nodes are left for the next commit. */
enum queues_left { QUEUES_NONE, QUEUES_UNSEEN, QUEUES_WITH_WORK };
enum ff_rc queues_prune(struct tx *, struct ff_str lane_id, struct ff_str required,
                        enum queues_left *left) MUST_USE;

/* Whether the run holds a `running` slot, and whether it holds an `open` slot. */
bool execution_runs(const struct execution *);
bool execution_is_open(const struct execution *);
static inline bool queue_same_limits(const struct execution *a, const struct execution *b) {
  return text_equal(a->place, b->place);
}
/* Builds new rows for the run's node and its ancestors, and returns their number. */
uint32_t queue_rows(struct arena *, const struct execution *, struct queue rows[PLACE_PARTS_MAX]);
/* The number of paths that the run could have. They depend on the store's format and on the
 * definitions of limits at the time when the run began to wait. */
unsigned queue_path_variants(const struct execution *);
/* Like queue_rows, for one of those paths. */
uint32_t queue_path(struct arena *, const struct execution *, unsigned variant,
                    struct queue rows[PLACE_PARTS_MAX]);

/* Called after each operation for every changed run that has limits or a share. Takes and releases its slots, and
 * assigns its node. `before` is NULL for a new run, and `after` is NULL for a deleted run. */
enum ff_rc queue_follow(struct tx *, const struct execution *before,
                        struct execution *after) MUST_USE;

#endif
