/*
 * An API call inside the engine, and the requests that it consists of.
 *
 * A call has one owner at a time, which its state identifies:
 *
 *   State         Owner                            Next
 *   CALL_QUEUED   the queue (queue.h)              joins a batch
 *   CALL_RUNNING  the leader of a batch (batch.h)  returns to the queue, starts waiting, or finishes
 *   CALL_WAITING  the waiters (waiters.h)          a claim joins a batch or the queue, and a watch returns
 *                                                  to its thread to read again; either can time out
 *   CALL_DONE     the caller, or the thread that   nothing
 *                 runs its callback
 *
 * Meanwhile, a caller without a callback sleeps in `park`. It is woken with a value of enum wake_word.
 */
#ifndef ENGINE_EXECUTOR_CALL_H
#define ENGINE_EXECUTOR_CALL_H

#include "base/park.h"
#include "engine/common/base.h"
#include "engine/executor/watch_cache.h"
#include "op/tx/overlay.h"
#include "op/values/values.h"

#include <stdatomic.h>

/* One operation of a call. */
struct request {
  enum op_id op;
  const void *args;
  const struct caller *caller; /* the current one when the request was created */
  void *prep;
  void *result; /* in the batch arena, until the call is finished */
  enum ff_rc rc;
  uint64_t seed;
  uint32_t sequence;
  uint8_t tries; /* counted in fractions of an attempt: see batch.c */
  uint8_t walks; /* of a claim: commits in which it only blocked work */
  bool done, wrote;
  bool met_outage; /* a lost connection has used up one of its tries */
  /* An earlier request of the call. If that fails, so does this one (OC-1: lane, then create). */
  const struct request *needs;
  const struct audit_action *audit; /* engine/executor/audit.h */
  bool refused;  /* its arguments are invalid, so it never runs */
  bool settled;  /* finished in an earlier batch of a call that is partly retried */
  bool optional; /* its error doesn't fail the call (items of batch operations, lane registration) */
  struct ff_error error; /* last: large, and seldom written */
};

enum call_state { CALL_QUEUED, CALL_RUNNING, CALL_WAITING, CALL_DONE };

enum wake_word {
  WAKE_DONE = 1,    /* the call has finished, or a watch should read again */
  WAKE_LEAD = 2,    /* the caller must lead call.batch, which contains its call */
  WAKE_WAITING = 3, /* the call is now waiting, and the caller must enforce its timeout */
};

/* A job that has exclusive use of a writer session. */
typedef void session_job_fn(struct store_session *, void *user);

/* A row that a watch has read, in call.seen_rows. */
struct seen_row {
  enum record_kind kind;
  struct exec_id id;
  uint32_t attempt_index; /* of a stream */
  int64_t version;
};

struct batch;

/* One API call: its requests take effect in order. */
struct call {
  struct call *next, *previous; /* in its current owner's list */
  enum op_id op;
  const void *args;
  const struct caller *caller;   /* of an async call, which holds a reference */
  size_t async_bytes;            /* counted in engine.async_bytes */
  struct ff_memory *args_memory; /* what the copied arguments of an async call point to */
  void *out;                     /* the caller's result, or one of ours for async calls */
  struct ff_error error;
  enum ff_rc rc;
  struct request *requests;
  uint32_t request_count;
  struct request one;          /* the usual single request */
  uint64_t one_prep[48];       /* its prep when it fits */
  struct acquire_args acquire; /* of the claim forms */
  struct ff_str only_tasks;    /* of a claim: see acquire_result */
  bool may_decline;            /* it was woken for a run whose task it doesn't name */
  uint64_t declined_digest;    /* of the runs that its last attempt left for other definitions */
  bool follows_decline;        /* it was woken because another claim had left such a run */
  bool is_draining;            /* its worker gets no new runs (drains.h) */
  bool only_repeats;           /* for `acquire` */
  void (*work)(void *user);    /* runs instead of a direct composite */
  bool blocking;               /* a thread sleeps in `park` */
  bool is_converted;           /* see engine_vtable.call_async */
  bool is_from_loop;           /* any thread may run its callback (event_loop.h) */
  bool missed;                 /* it missed a record in the current round, so its later requests are dry runs */
  bool polled;                 /* it polls on behalf of all equivalent waiting claims */
  bool waits;                  /* it found nothing and continues to wait */
  /* The engine's own call, which is accepted even while the engine closes. Its only output is the last request's result
   * at `out`, if that is set, and the strings of that result are no longer valid. */
  bool internal;
  bool acknowledges; /* an internal call that waits for replicas even if it writes nothing */
  bool is_divisible; /* a batch lowers request_count if its commit is full (internal.c) */
  bool chained;  /* a failed request fails the following ones */
  bool alone;    /* needs its own batch: it is a job, hit an unreadable row, or lost many races */
  _Atomic enum call_state state;
  struct park park;
  struct batch *batch; /* WAKE_LEAD */
  session_job_fn *job; /* instead of requests, with `user` */
  void (*copy_texts)(void *out, void *user); /* of an internal call, while they are still valid */
  engine_done_fn *done;
  void *user;
  struct kept_link *kept; /* the arenas with its results from partly applied batches */
  struct arena arena;     /* preps, composite arguments, copies of async arguments */
  /* while it waits */
  int64_t deadline; /* engine time; 0 = the call never waits */
  struct exec_id watched;
  struct call *next_by_user, **link_by_user; /* in waiters.by_user */
  struct feed_wait *feed; /* of subscriptions */
  struct run_watch *run_watch; /* of worker_events, with the number of its runs */
  uint32_t watched_runs;
  uint64_t move;          /* of advance_clock: the call's sequence number */
  char passed[48];        /* of tail_stream: all frames up to this one were filtered out */
  bool found;             /* the result is complete, so no further read is needed */
  bool is_outdated;       /* its run has changed since the last read, but has not finished */
  bool is_looking;        /* asynchronous: a thread is reading for it, and no other may take it */
  bool was_woken;         /* during that read */
  bool is_last_look;      /* the engine was closing when that read began */
  uint64_t hints_before;  /* service.hint_count when its latest read began */
  /* For a watch on a network store: unique to that read, and 0 until it finishes. For a claim: its waiting order. */
  uint64_t look_id;
  struct buffer seen_rows; /* the versions that it read (poll_watches.c) */
  /* Of wait_execution. */
  struct watch_cache watch_cache;
  int64_t waits_since_us;
  const struct execution *finished_run; /* engine.lock; as this engine committed it, in `arena` */
  const struct execution *looked_run; /* from the current read; if it is set beforehand, the store is not read */
  bool look_again;        /* the read reached its limit without a match, and must continue */
  int64_t began_us;       /* of a claim: when it arrived or, if it waited, when work arrived */
};

struct call_list {
  struct call *first, *last;
  _Atomic uint32_t count; /* read without the lock to skip an empty list */
};
void list_push(struct call_list *, struct call *);
void list_push_first(struct call_list *, struct call *);
void list_remove(struct call_list *, struct call *);

/* Clears an error without filling its strings, which are large and seldom needed. */
static inline void error_none(struct ff_error *e) {
  e->rc = FF_OK;
  e->code = FF_CODE_none;
  e->retry_after_ms = -1;
  e->field[0] = e->detail[0] = '\0';
  e->context_count = 0;
}

void call_reserve(struct call *, uint32_t count);
/* Adds a request, within the count of call_reserve. The arguments must outlive the call. */
struct request *call_request(struct engine *, struct call *, enum op_id,
                             const void *args);
enum ff_rc call_prepare(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Builds the result of a call whose requests have finished. */
void call_conclude(struct engine *, struct call *, struct arena *);
/* Hands a finished asynchronous call to the service thread. The engine's lock must be held. */
void call_answered(struct engine *, struct call *);
/* Passes its result to its callback, and frees the call. */
void call_run_callback(struct engine *, struct call *);

#endif
