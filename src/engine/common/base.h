/*
 * The part of an engine that both implementations embed as their first field: struct executor (executor/state.h) on
 * one store, and struct shards for the front of a sharded store.
 *
 * Except for `gate`, `drains` and `step_now`, the fields are constant once the engine has started, so any thread may
 * read them without a lock.
 */
#ifndef ENGINE_COMMON_BASE_H
#define ENGINE_COMMON_BASE_H

#include "engine/common/handle.h"
#include "op/execution/execution.h"
#include "op/values/values.h"

#include <pthread.h>
#include <stdatomic.h>

/* The functions of handle.h. */
struct engine_vtable {
  enum ff_rc (*call)(struct engine *, enum op_id, const void *args, void *result,
                     struct ff_error *);
  /* is_converted: the caller used the operation's public form, so a result goes to engine_deliver_converted. */
  enum ff_rc (*call_async)(struct engine *, enum op_id, const void *args, bool is_converted,
                           engine_done_fn *, void *user, struct ff_error *);
  bool (*end_wait)(struct engine *, const void *user);
  bool (*start_scanners)(struct engine *); /* false if they were already running */
  bool (*quiesce)(struct engine *, int64_t grace_ms);
  bool (*step)(struct engine *, int64_t now);
  void (*close)(struct engine *);
};

/* Passes the result of an internal operation to a callback that expects the public result. */
void engine_deliver_converted(enum op_id, const void *result, engine_done_fn *, void *user);

/* The calls that are inside the engine. */
struct gate {
  _Atomic bool closing;
  _Atomic uint32_t calls;       /* unfinished calls, and threads that haven't left the engine yet */
  _Atomic uint32_t async_calls; /* whose callback has not begun */
  _Atomic uint64_t async_bytes; /* of their arguments */
  _Atomic uint32_t stream_ops;  /* reads and tails of streams */
};

/* See executor/drains.h. */
struct drains {
  pthread_mutex_t lock; /* guards the rest, but `count` may be read without it */
  struct drain {
    uint64_t worker;
    uint64_t source; /* a hash of the shard and the queues of the claim that met the run */
    int64_t expires_at;
  } items[32];
  _Atomic uint32_t count;
};

struct engine {
  const struct engine_vtable *vtable;
  struct store *store;
  struct op_config config;
  struct engine_options options;
  bool is_remote;   /* a network store, and not manual: the service thread does no I/O */
  bool is_writable; /* false with mode=ro, and in a view */
  uint64_t seed;
  struct gate gate;
  struct drains drains;       /* only the front's are used */
  int64_t step_now;           /* of a manual engine */
  struct test_clock *clock;   /* NULL without a test clock */
  struct engine *front;       /* the engine that callers hold, which can be this one */
  struct engine *viewed_home; /* set in the view of a sharded store (shards/view.h) */
  /* These are NULL in the front of a sharded store. */
  struct due_times *due;
  struct counts *counts;
};

void engine_base_init(struct engine *, const struct engine_vtable *, const struct engine_options *);
void engine_base_fini(struct engine *);
enum ff_rc engine_check_writable(const struct engine *e, struct ff_error *error);
/* Keeps the engine open until gate_leave. Fails with `unavailable` if the engine is closing. */
enum ff_rc gate_enter(struct engine *, struct ff_error *) MUST_USE;
void gate_leave(struct engine *);

#endif
