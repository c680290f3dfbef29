/*
 * Claims on a sharded store (doc/internals/shards.md#claims).
 *
 * A claim takes its runs from one shard, and tries one shard at a time. It waits in the router
 * instead of a member, so two shards can never both fill it.
 */
#ifndef ENGINE_SHARDS_CLAIMS_H
#define ENGINE_SHARDS_CLAIMS_H

#include "engine/executor/effects.h"
#include "engine/shards/shards.h"

struct claim {
  struct routed_call *call;
  enum op_id op;
  const void *args;               /* of `op`, without commands and without a wait */
  const struct route_part *found; /* the part that has returned runs */
  /* For worker_commands. A shard's commands share a commit with the first claim on that shard. */
  const void *with_commands[SHARDS_MAX];
  const struct route_part *applied[SHARDS_MAX];
  struct split *commands;
  route_fn *finish;
  /* read from the arguments */
  struct ff_strs queues, tasks, capabilities;
  struct ff_str worker_instance_id, request_id;
  uint32_t max;
  bool apart;
  int64_t deadline; /* engine time; 0 if the claim doesn't wait */
  /* its progress */
  struct claim_group *group;
  struct claim *next_waiting;
  struct shard *target;
  uint64_t target_changes; /* the group's count for the target when it was chosen */
  uint32_t tried;          /* a bit for each shard */
  uint32_t grants_before, permit_repeats; /* see permits.h */
  bool was_woken;
  bool is_draining; /* its worker gets no new runs, so it has a group of its own */
};

/* ---- claims.c ---- */

/* Becomes call->state. `args` must be the caller's own copy. */
struct claim *claim_new(struct routed_call *call, enum op_id op, void *args);
route_fn claim_start;

/* ---- claim_waits.c: which shards may have work, and the claims that wait for some ---- */

enum claim_yield { CLAIM_EMPTY, CLAIM_PARTIAL, CLAIM_FULL };

void claim_join_group(struct claim *claim);
void claim_leave_group(struct claim *claim);
/* Sets the target to the next untried shard that may have work, or else to one of `fallbacks`,
 * which has a bit for each shard. Returns false if there is none. */
bool claim_choose_target(struct claim *claim, uint32_t fallbacks);
void claim_report(struct claim *claim, enum claim_yield yield);
/* Suspends the call. It resumes with a target, or without one when the wait is over. */
void claim_wait(struct claim *claim);

void claim_waits_init(struct shards *shards);
bool claim_waits_start(struct shards *shards) MUST_USE;
void claim_waits_stop(struct shards *shards);
void claim_waits_fini(struct shards *shards);
/* Resumes the claims that may find work, or whose wait is over. Returns whether there were any. */
bool claim_waits_check(struct shards *shards);
void claim_waits_end_worker(struct shards *shards, struct ff_str worker_instance_id);
void claim_waits_committed(struct shard *shard, const struct effects *effects);
/* Any claim may now find work in that shard. */
void claim_waits_hinted(struct shard *shard);

/* Claims of the member have left the runs in `effects->declined` for other workers. */
void shard_runs_declined(struct shard *shard, const struct effects *effects);
/* See engine_owner.has_waiting_claim. */
bool shards_have_waiting_claim(struct shard *member, uint64_t worker);

#endif
