/*
 * One API call on its way through the engine, and the requests it is made of.
 *
 * At each moment a call is in one place, and its state says where:
 *
 *   state         where it is                            where it goes from there
 *   CALL_QUEUED   the queue (queue.h)                    into a batch
 *   CALL_RUNNING  a batch (batch.h): its leader alone    back to the queue, to the waiters, or it is answered
 *   CALL_WAITING  the waiters (waiters.h)                claims: into a batch, or to the queue to try again; watches:
 *                                                        to their thread, which looks again; answered in time
 *   CALL_DONE     its caller; asynchronous ones: the     nowhere
 *                 service thread, for the callback
 *
 * A caller without a callback sleeps in `park` meanwhile. It is woken with a word of enum wake_word.
 */
#ifndef ENGINE_EXECUTOR_CALL_H
#define ENGINE_EXECUTOR_CALL_H

#include "base/park.h"
#include "engine/engine.h"
#include "op/overlay.h"
#include "op/values.h"

#include <stdatomic.h>

/* One operation on its way through the executor. */
struct request {
  enum op_id op;
  const void *args;
  const struct caller *caller; /* the current one when the request was created */
  void *prep;
  void *result; /* in the batch arena, until the call is finished */
  enum ff_rc rc;
  uint64_t seed;
  uint32_t sequence;
  uint8_t tries; /* in parts: batch.c */
  uint8_t walks; /* of a claim: commits in which it only blocked work */
  bool done, wrote;
  bool met_outage; /* a lost connection has used up one of its tries */
  /* an earlier one of the call without which this one fails too (OC-1: lane, then create) */
  const struct request *needs;
  const struct audit_action *audit; /* engine/executor/audit.h */
  bool refused;  /* by its argument checks: it never runs */
  bool settled;  /* by an earlier batch of a call that runs again in part */
  bool optional; /* its error does not end the call (slots of many-forms, lane registration) */
  struct ff_error error; /* last: large, and seldom written */
};

enum call_state { CALL_QUEUED, CALL_RUNNING, CALL_WAITING, CALL_DONE };

enum wake_word {
  WAKE_DONE = 1,    /* answered; a call that watches looks again */
  WAKE_LEAD = 2,    /* call.batch is the caller's to lead, with its own call in it */
  WAKE_WAITING = 3, /* the call goes on waiting: the caller watches the clock */
};

/* Has a writer session of the store to itself. */
typedef void session_job_fn(struct store_session *, void *user);

struct batch;

/* One API call: its requests take effect in order. */
struct call {
  struct call *next, *previous; /* in the list of the place where it is */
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
  bool is_from_loop;           /* any thread may run its callback (event_loop.h) */
  bool missed;                 /* in the pass under way: its later requests run dry */
  bool polled;                 /* tries for all waiting claims like it */
  bool waits;                  /* concluded: it found nothing and goes on waiting */
  bool internal; /* of the engine's own: not refused while closing, no answer is made but the last
                    request's result at `out`, if set, whose texts are gone */
  bool acknowledges; /* an internal call that waits for replicas even if it writes nothing */
  bool is_divisible; /* a batch lowers request_count if its commit is full (internal.c) */
  bool chained;  /* a failed request fails the following ones */
  bool alone;    /* shares its batch with nobody: a job, or it met a row that cannot be read, or has lost many races */
  _Atomic enum call_state state;
  struct park park;
  struct batch *batch; /* WAKE_LEAD */
  session_job_fn *job; /* instead of requests, with `user` */
  void (*copy_texts)(void *out, void *user); /* of an internal call, while they are still valid */
  engine_done_fn *done;
  void *user;
  struct kept_link *kept; /* what holds the answers of batches that took effect in part */
  struct arena arena;     /* preps, composite arguments, copies of async arguments */
  /* while it waits */
  int64_t deadline; /* engine time; 0 = the call never waits */
  struct exec_id watched;
  struct call *next_by_user, **link_by_user; /* in waiters.by_user */
  struct feed_wait *feed; /* of subscriptions */
  struct run_watch *run_watch; /* of watch_runs, with the number of its runs */
  uint32_t watched_runs;
  uint64_t move;          /* of advance_clock: which one it is */
  char passed[48];        /* of tail_stream: up to this frame all are left out */
  bool found;             /* what it waits for is in its result: nobody looks again */
  bool is_outdated;       /* its run has changed since it looked, but has not finished */
  bool is_looking;        /* asynchronous: a thread is reading for it, and no other may take it */
  bool was_woken;         /* during that read */
  bool is_last_look;      /* the engine was closing when that read began */
  uint64_t hints_before;  /* service.hint_count when its latest look began */
  /* For a watcher on a network store: unique to that look, and 0 until it has ended. For a claim: its waiting order. */
  uint64_t look_id;
  struct buffer seen_rows; /* the versions that it read (poll_watches.c) */
  /* Of wait_execution. */
  int64_t waits_since_us;
  const struct execution *finished_run; /* engine.lock; as this engine committed it, in `arena` */
  const struct execution *looked_run; /* of the current look; if it is set beforehand, the store is not read */
  bool look_again;        /* it looked at much and found nothing: there is more */
  int64_t began_us;       /* of a claim: when it came, or work for it while it waited */
};

struct call_list {
  struct call *first, *last;
  _Atomic uint32_t count; /* read without the lock to skip what nobody waits for */
};
void list_push(struct call_list *, struct call *);
void list_push_first(struct call_list *, struct call *);
void list_remove(struct call_list *, struct call *);

#endif
