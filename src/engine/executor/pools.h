/*
 * The threads that run asynchronous reads and direct composites on a network store.
 *
 * Each class of call has its own pool, so that a slow list doesn't delay the read of one run.
 * Threads start on demand. engine.lock guards the pools.
 */
#ifndef ENGINE_EXECUTOR_POOLS_H
#define ENGINE_EXECUTOR_POOLS_H

#include "engine/common/thread.h"
#include "engine/executor/call.h"

enum call_class {
  CALLS_POINT_READS, /* of one run; they run in batches */
  CALLS_WHY, /* also in batches; a status request includes it, but it can read many rows */
  CALLS_QUERIES,     /* lists, counts, subscriptions and all other reads */
  CALLS_COMPOSITES,  /* such as ping, cancel_flow and doctor */
  CALL_CLASSES
};

#define POOL_THREADS_MAX 4

struct call_pool {
  struct call_list calls;
  struct pool_thread {
    struct background_thread base; /* first */
    enum call_class call_class;
    bool is_idle;
  } threads[POOL_THREADS_MAX];
  uint32_t thread_count;
};

/* Queues the call. False if its pool has no thread and cannot start one. Lock held. */
bool call_pools_offer(struct engine *, struct call *) MUST_USE;
/* No call may be in progress. */
void call_pools_stop(struct engine *);

#endif
