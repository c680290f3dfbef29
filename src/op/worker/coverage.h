/*
 * Decides whether queued runs lack a worker. The overview and `ff doctor` both ask here.
 */
#ifndef OP_WORKER_COVERAGE_H
#define OP_WORKER_COVERAGE_H

#include "flowfabric/operate.h"
#include "flowfabric/worker.h"

struct coverage {
  const struct ff_list_workers_result *workers;
  struct ff_run_groups groups; /* from count_runs, including the queued and the running runs */
  int64_t queued_by;           /* a run that was queued later may be on its way to a worker */
};

/* Whether the group is queued, and no live worker serves both its queue and its task. */
bool group_lacks_worker(const struct coverage *, const struct ff_run_group *);
/* Whether that is true of any group in the queue. */
bool queue_lacks_worker(const struct coverage *, struct ff_str queue);

#endif
