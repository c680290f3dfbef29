/*
 * A batch is a set of calls whose requests take effect in one commit. Only its leader thread accesses it.
 *
 * doc/internals/batching.md explains the steps and their invariants.
 */
#ifndef ENGINE_EXECUTOR_BATCH_H
#define ENGINE_EXECUTOR_BATCH_H

#include "engine/executor/call.h"
#include "engine/executor/effects.h"
#include "op/execution/execution.h"

/* If a batch is only partly applied, its arena lives until the calls that are retried have finished. */
struct kept_arena {
  struct arena arena;
  _Atomic uint32_t users;
};
struct kept_link {
  struct kept_link *next;
  struct kept_arena *kept;
};

/* A writer slot (slots.h): its session and its current batch. */
struct batch {
  struct engine *engine;
  struct store_session *writer;
  struct arena arena; /* of the current batch */
  uint32_t last_size; /* requests in the latest batch, which estimates how many callers will return */
  struct call *own;   /* the leader's own call, which needs no wake-up */
  uint8_t uncached_rounds, undeferred_batches; /* the backoff of `defers_claims` */
  /* while it runs */
  bool defers_claims; /* claims declare their reads after the first round */
  struct call_list calls;
  struct overlay *overlay;
  struct overlay_watch watch;
  struct overlay_source source;
  struct request **pending;
  struct call **pending_calls;
  uint32_t pending_count, pending_room;
  /* Of divisible calls: their finished requests, and those with the others of the current pass. */
  struct commit_cost spent, planned;
  bool progress; /* a request has finished */
  bool loaded;   /* the batch has loaded and run, and is ready to be applied */
  /* after its commit */
  struct effects effects;
  struct call *answered; /* a chain (next) of sleeping callers to be woken */
  bool own_answered;
  struct kept_arena *kept; /* set if the reply has taken ownership of the arena */
};

/* Takes calls from the queue and runs them, but doesn't commit. Returns false if no call is queued. */
bool batch_begin(struct batch *);
/* A waiting claim joins while the batch runs. */
void batch_add(struct batch *, struct call *claim);
/* Commits the batch and builds the results. The leader then wakes the callers in batch.answered, and after that
 * publishes batch.effects (batch_announce). */
void batch_end(struct batch *);

/* Releases the arenas that hold results of the call. */
void call_drop_kept(struct call *);

#endif
