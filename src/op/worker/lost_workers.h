/*
 * The latest workers that crashed, froze or stopped sending heartbeats. Their records are deleted, so a setting lists
 * them for list_workers.
 */
#ifndef OP_WORKER_LOST_WORKERS_H
#define OP_WORKER_LOST_WORKERS_H

#include "flowfabric/worker.h"
#include "op/tx/tx.h"

/* Does nothing unless the worker has registered tasks and `reason` is one of ff_lost_worker's. */
enum ff_rc lost_workers_add(struct tx *, const struct worker *, struct ff_str reason) MUST_USE;
void lost_workers_declare(struct declare *);
enum ff_rc lost_workers_list(struct tx *, struct ff_lost_workers *) MUST_USE;

#endif
