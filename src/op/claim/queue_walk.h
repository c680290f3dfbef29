/*
 * The way of a claim through the queues of a lane (queue.h): to the first work whose limits all have room.
 */
#ifndef OP_CLAIM_QUEUE_WALK_H
#define OP_CLAIM_QUEUE_WALK_H

#include "op/limit/queue.h"

/* Places that one operation has given out so far; the records have only those of others. */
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
  const struct ff_strs *kinds; /* as the places of their queues; NULL = all work */
  void (*want)(void *user,
               const struct execution *); /* asks for what judging and claiming it reads */
  void *user;
  struct branch *root;
  uint32_t requirements;
  uint32_t looked; /* into so many queues */
  uint32_t taken_by_others; /* runs that it has left to other claims; each lets it look further */
  bool loaded_only;         /* it skips whatever is not loaded */
  bool stored_only;         /* it stops at nodes that its batch has created, which no prefetch covers */
  uint32_t requeued; /* continued runs that it took, each of which can have its own node */
  bool cut;        /* as many as it may: what it has found is written down, and the next claim goes on */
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
/* Only what was submitted without a lane for one of these. */
void queue_walk_only(struct queue_walk *, struct ff_strs kinds);
/* required: what a worker must have for the work of these queues; one call for each. */
enum ff_rc queue_walk_add(struct queue_walk *, struct ff_str required) MUST_USE;
/* The same for only these children of a root, which must be in rank order. */
enum ff_rc queue_walk_add_nodes(struct queue_walk *, const struct queue **nodes,
                                uint32_t count) MUST_USE;
/* The first work that may be claimed now, NULL when there is none or the walk is cut. */
enum ff_rc queue_walk_first(struct queue_walk *, const struct execution **,
                            struct queue_rank *) MUST_USE;
/* After queue_walk_first: false if all runs that may be claimed are known to belong to this share. */
bool queue_walk_may_have_other_share(const struct queue_walk *, struct ff_str share);
/* After queue_walk_first: appends the heads that the walk has seen. It loads nothing. */
void queue_walk_list_heads(struct queue_walk *, struct share_heads *);
/* Makes a listed run the first of its walk, unless one of its limits has filled up. */
enum ff_rc queue_walk_select(const struct share_head *, bool *is_selected) MUST_USE;
/* Asks for the records that it will read. Before the operation answers FF_MISS, whichever walk missed something. */
void queue_walk_foresee(struct queue_walk *);
/* The first work is claimed, or cannot be had; the next one comes first. */
enum ff_rc queue_walk_take(struct queue_walk *) MUST_USE;
void queue_walk_pass(struct queue_walk *);
/* Passes over the first run, and over all others below its task's node if it has one. */
void queue_walk_pass_task(struct queue_walk *);
/* Like queue_walk_take, for a run that leaves its node in this transaction. A granted run doesn't. */
enum ff_rc queue_walk_dequeue(struct queue_walk *) MUST_USE;
/* Nothing in the queue of the first work can be had, until what is named opens it. */
void queue_walk_close(struct queue_walk *, struct ff_str by);

/* Closes the queue of the walk's first work until that budget has room. */
enum ff_rc queue_budget_close(struct queue_walk *, struct uuid budget_id) MUST_USE;

#endif
