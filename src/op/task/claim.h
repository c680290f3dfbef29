/*
 * What task definitions mean for one claim: which runs it may take, and how they form batches.
 */
#ifndef OP_TASK_CLAIM_H
#define OP_TASK_CLAIM_H

#include "op/task/roster.h"

struct claim_batch {
  struct claim_batch *next;
  struct ff_str task;
  uint32_t number, size, capacity;
};

/* Shared by all walks of a claim. */
struct task_claim {
  struct tx *tx;
  struct ff_str worker_instance_id;
  uint32_t slots;     /* left; a batch takes one */
  bool takes_batches; /* the worker can execute batches */
  bool moved; /* a run has got its task's limits, and the next claim finds it in its new place */
  uint32_t taken, skipped, deferred, outdated;
  const struct declined_run *declined;
  struct claim_batch *batches;
  uint32_t batch_room;       /* free places in all of them */
  uint32_t capacity;         /* of a batch for the run that was checked last; 0 = it joins none */
  struct claim_batch *joins; /* the batch of that run; NULL = a new one, until task_claim_take */
  struct roster roster;      /* loaded when it is first needed */
};

/* After a claim has moved this many runs with outdated limits, it turns to other tasks. */
enum { OUTDATED_RUNS_MAX = 32 };

enum task_verdict {
  TASK_TAKE,       /* as far as its task is concerned */
  TASK_SKIP,       /* it is left for another claim */
  TASK_PAUSED_RUN, /* its task or queue is paused, so the caller skips or parks it */
  TASK_CHANGED,    /* it was parked, or moved to wait for its limits */
  TASK_OUTDATED    /* it was moved to its task's current limits, and more such runs may follow */
};

void task_claim_declare(struct declare *, struct ff_strs kinds);
/* Requests what task_claim_check will read for this run. */
void task_claim_prefetch(struct tx *, const struct execution *);
enum ff_rc task_claim_check(struct task_claim *, const struct execution *,
                            enum task_verdict *) MUST_USE;
/* The run that was checked last is claimed. Returns its batch, or NULL. */
const struct claim_batch *task_claim_take(struct task_claim *, const struct execution *);
/* Whether the claim has a batch of this task that is not full yet. */
bool task_claim_fills_batch(const struct task_claim *, struct ff_str task);
/* Whether it is worth looking at more runs. */
bool task_claim_has_room(const struct task_claim *);
/* The tasks whose runs the claim takes if they were submitted without a queue: `kinds`, and the tasks of `lanes`. */
enum ff_rc task_claim_kinds(struct tx *, struct ff_strs lanes, struct ff_strs kinds,
                            struct ff_strs *out) MUST_USE;

#endif
