/*
 * Searches the admission tree of a lane (op/limit/queue.h) for the first run whose limits all have capacity.
 */
#ifndef OP_CLAIM_QUEUE_WALK_H
#define OP_CLAIM_QUEUE_WALK_H

#include "op/limit/queue.h"

/* The slots that this operation has taken so far. The limit records don't include them yet. */
struct let_in {
  struct ff_str name;
  struct limit_want taken;
  struct let_in *next;
};

struct branch;
struct queue_walk {
  struct tx *tx;
  struct ff_str lane_id;
  struct ff_str queue; /* whose turn it uses at limits; absent = lane_id */
  bool yields_turns;   /* it leaves slots that are held for others, as every walk on a shard does */
  bool keeps_share_turn; /* taking the first run doesn't use its share's turn */
  const struct name_table *tasks; /* it skips the nodes of other tasks; or NULL */
  uint32_t expect; /* how many will be claimed */
  struct let_in **let_in;
  const struct ff_strs *kinds; /* the tasks to claim, as the paths of their nodes; NULL for all runs */
  void (*want)(void *user,
               const struct execution *); /* prefetches the records needed to check and claim a run */
  void *user;
  struct branch *root;
  uint32_t requirements;
  uint32_t looked; /* the number of nodes opened */
  uint32_t taken_by_others; /* runs that it has left to other claims; each lets it look further */
  uint32_t paused_nodes;    /* the same for the nodes of paused tasks that it has entered and skipped */
  bool loaded_only;         /* it skips whatever is not loaded */
  bool stored_only;         /* it stops at nodes that its batch has created, which no prefetch covers */
  uint32_t requeued; /* continued runs that it took, each of which can have its own node */
  bool cut;        /* it has stopped early; its findings are saved, and the next claim continues the search */
  struct share_place *shares;
  struct queue_walk *peer; /* an earlier walk in the same lane, whose `shares` it uses; or NULL */
};

/* The first run of a share in one branch of a walk. */
struct share_head {
  const struct execution *run;
  struct ff_str share;
  int64_t turn;
  bool is_new; /* the walk hasn't listed this branch before */
  struct queue_walk *tree;
  struct branch *branch;
};
struct share_heads {
  struct share_head *items;
  uint32_t count, capacity;
};

/* let_in may be shared by several walks of an operation. */
void queue_walk_new(struct queue_walk *, struct tx *, struct ff_str lane_id, uint32_t expect,
                    struct let_in **let_in);
/* Restricts the walk to runs of these tasks that were submitted without a lane. */
void queue_walk_only(struct queue_walk *, struct ff_strs kinds);
/* Adds the root for the runs that require these capabilities. Call it once for each requirement set. */
enum ff_rc queue_walk_add(struct queue_walk *, struct ff_str required) MUST_USE;
/* The same for only these children of a root, which must be in rank order. */
enum ff_rc queue_walk_add_nodes(struct queue_walk *, const struct queue **nodes,
                                uint32_t count) MUST_USE;
/* The first run that can be claimed now, or NULL if there is none or the walk was cut short. */
enum ff_rc queue_walk_first(struct queue_walk *, const struct execution **,
                            struct queue_rank *) MUST_USE;
/* After queue_walk_first: false if all runs that may be claimed are known to belong to this share. */
bool queue_walk_may_have_other_share(const struct queue_walk *, struct ff_str share);
/* After queue_walk_first: appends the heads that the walk has seen. It loads nothing. */
void queue_walk_list_heads(struct queue_walk *, struct share_heads *);
/* Makes a listed run the first of its walk, unless one of its limits has filled up. */
enum ff_rc queue_walk_select(const struct share_head *, bool *is_selected) MUST_USE;
/* Prefetches the records that the walk will read. Call it before the operation returns FF_MISS,
 * even if the miss was in another walk. */
void queue_walk_foresee(struct queue_walk *);
/* Advances to the next run, after the first was claimed (take) or turned out to be unavailable (pass). */
enum ff_rc queue_walk_take(struct queue_walk *) MUST_USE;
void queue_walk_pass(struct queue_walk *);
/* Skips the first run, and all others below its task's node. Returns false if it has no such node. */
bool queue_walk_pass_task(struct queue_walk *);
/* Like queue_walk_take, for a run that leaves its node in this transaction. A granted run doesn't. */
enum ff_rc queue_walk_dequeue(struct queue_walk *) MUST_USE;
/* Closes the node of the first run until the limit or budget `by` reopens it. */
void queue_walk_close(struct queue_walk *, struct ff_str by);

/* Closes the node of the walk's first run until that budget has capacity. */
enum ff_rc queue_budget_close(struct queue_walk *, struct uuid budget_id) MUST_USE;

#endif
