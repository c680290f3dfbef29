/*
 * The worker processes on this machine, which background/worker_exits.h watches. On a sharded store, only home lists
 * them.
 *
 * Any thread may call these functions. Each takes the engine's lock.
 */
#ifndef ENGINE_COMPOSITE_LOCAL_WORKERS_H
#define ENGINE_COMPOSITE_LOCAL_WORKERS_H

#include "engine/common/base.h"

struct local_worker {
  struct local_worker *next;
  int pid;
  bool reports_exit;  /* a second process of the worker does */
  int64_t exited_at; /* when that report was first found to be missing */
  char process_start[32];
  char instance[NAME_MAX_BYTES + 1];
};

/* Does nothing if the worker is on another machine. */
void local_workers_add(struct engine *, struct ff_str machine, const struct ff_neighbor *);
void local_workers_expect_report(struct engine *, struct ff_str worker_instance_id);
/* Whether the worker's second process may still send its last log lines and name its running steps. */
bool local_workers_awaits_report(struct engine *, struct ff_str worker_instance_id);
void local_workers_remove(struct engine *, struct ff_str worker_instance_id);
/* Schedules the next check and copies the list, so that processes are inspected without the lock. */
struct local_worker *local_workers_begin_check(struct engine *, struct arena *);

#endif
