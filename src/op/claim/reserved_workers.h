/*
 * The workers that drain for a run or execute one in isolation (isolation.h).
 *
 * They are listed in one setting, which older engines ignore. Each shard has its own list. An entry's state follows
 * from its run and its worker, so no operation has to remove it.
 */
#ifndef OP_CLAIM_RESERVED_WORKERS_H
#define OP_CLAIM_RESERVED_WORKERS_H

#include "op/task/roster.h"

#define RESERVED_WORKERS_SETTING "reserved_workers"
enum { RESERVED_WORKERS_MAX = 32 };

struct reserved_worker {
  const struct worker *worker;
  const struct execution *run;
  int64_t until;
  bool is_isolating; /* otherwise it drains, and the entry remains after `until` */
};

struct reserved_workers {
  struct reserved_worker items[RESERVED_WORKERS_MAX];
  uint32_t count;
};

/* Omits the entries that no longer apply. */
enum ff_rc reserved_workers_load(struct tx *, struct reserved_workers *) MUST_USE;
enum ff_rc reserved_workers_save(struct tx *, const struct reserved_workers *) MUST_USE;
/* Replaces the run's entry. If `worker` is NULL, only removes it. */
void reserved_workers_set(struct reserved_workers *, struct reserved_worker);
const struct reserved_worker *reserved_workers_find(const struct reserved_workers *,
                                                    const struct execution *run);
/* Whether the worker has registered the run's queue, and its task or no tasks. `queue` comes from run_queue. */
bool worker_is_registered_for(const struct worker *, const struct execution *, struct ff_str queue);
/* Also true for a worker and itself. */
bool workers_share_process(const struct worker *, const struct worker *);
/* A worker without definitions doesn't register its handlers, so only a replica is known to have the same ones. */
bool workers_are_replicas(const struct worker *, const struct worker *);

#endif
