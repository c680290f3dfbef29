/*
 * An engine on one store. The executor's state is embedded, because every call uses it. Higher levels keep theirs in
 * modules (modules.h).
 *
 * The engine's lock guards the waiting calls, the pools and the lists of the service thread. It is never held during
 * a store call. queue.h and slots.h describe their own synchronization.
 */
#ifndef ENGINE_EXECUTOR_STATE_H
#define ENGINE_EXECUTOR_STATE_H

#include "engine/common/counts.h"
#include "engine/common/due.h"
#include "engine/executor/modules.h"
#include "engine/executor/operations.h"
#include "engine/executor/owner.h"
#include "engine/executor/pools.h"
#include "engine/executor/queue.h"
#include "engine/executor/slots.h"
#include "engine/executor/waiters.h"

/* The service thread, and the threads that do its I/O on a network store (background/service.h). */
struct service {
  struct background_thread thread, writer, scanner, watcher;
  _Atomic bool started;
  _Atomic bool hinted;           /* another engine changed the store */
  _Atomic bool hinted_watches;   /* the same, while a watch was reading */
  _Atomic bool reconnected;      /* a failover may have reused the versions of rows */
  _Atomic uint64_t hint_count;
  _Atomic int64_t writing_since; /* time since boot; 0 = the writer's role is vacant (event_loop.h) */
  _Atomic bool loop_is_writer;   /* a server's thread has that role, and checks the queue afterwards */
  /* engine.lock */
  struct call_list deferred; /* async calls that the service thread runs */
  struct call_list answered; /* async calls whose callback is due */
  int64_t until;             /* engine time at which it wakes up */
  /* owned by the service thread; in engine time */
  int64_t last_poll;
  int64_t looked_at, look_at; /* all watches, last and next */
};

struct readers {
  pthread_mutex_t lock; /* guards the rest */
  pthread_cond_t free;
  struct idle_reader {
    struct store_session *session;
    int64_t since;  /* engine time; only on a network store */
  } sessions[8];    /* the longest idle first */
  uint32_t count, idle;
  int64_t grow_at;         /* after a failure, no additional session is opened before then */
  _Atomic int64_t trim_at; /* when to close unused sessions; 0 = there is at most one */
};

struct executor {
  struct engine base; /* first */
  const struct composite *composites;
  /* Set in a member of a sharded store. `shard` is the handle for the owner's callbacks. */
  const struct engine_owner *owner;
  struct shard *shard;
  bool listening;               /* for the hints of other engines */
  uint64_t seed_count;          /* the number of requests so far */
  _Atomic int64_t newest_run;   /* see op/create/order.h */
  _Atomic int64_t newest_event; /* see op_config.newest_event */
  struct request_queue queue;
  struct slots slots;
  pthread_mutex_t lock;
  struct waiters waiters;
  struct claim_history *claim_history; /* has its own lock */
  struct service service;
  struct call_pool pools[CALL_CLASSES];
  struct readers readers;
  struct modules modules;
  struct due_times due; /* base.due */
  struct counts counts; /* base.counts */
};

/* The engine must not be the front of a sharded store. */
static inline struct executor *executor_of(const struct engine *e) {
#ifdef FF_DEBUG_PURITY
  INVARIANT(e->due);
#endif
  return (struct executor *)(uintptr_t)e;
}
static inline struct modules *modules_of(const struct engine *e) {
  return &executor_of(e)->modules;
}
static inline void engine_lock(struct engine *e) { pthread_mutex_lock(&executor_of(e)->lock); }
static inline void engine_unlock(struct engine *e) { pthread_mutex_unlock(&executor_of(e)->lock); }

/* The service thread has work. */
static inline void service_wake(struct engine *e) {
  background_wake(&executor_of(e)->service.thread);
}
/* Asynchronous calls are in the queue. */
static inline void writes_wake(struct engine *e) {
  struct service *service = &executor_of(e)->service;
  if (!service->loop_is_writer) background_wake(e->is_remote ? &service->writer : &service->thread);
}

#endif
