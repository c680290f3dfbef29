/*
 * Calls that wait for a commit.
 *
 * Claims wait for eligible runs. The batch that makes a run eligible adopts a waiting claim, which gets the run in the
 * same commit. Watches (wait_execution, tail_stream, subscriptions and others) wait for a change, and read again after
 * its commit. effects.h lists when each is woken.
 */
#ifndef ENGINE_EXECUTOR_WAITERS_H
#define ENGINE_EXECUTOR_WAITERS_H

#include "engine/executor/call.h"
#include "op/execution/execution.h"

#define WATCH_BUCKETS 256
#define READY_LANES 64

/* Guarded by engine.lock. The counts may be read without it, because a call checks again after it has joined a list. */
struct waiters {
  struct call_list claims;                 /* the one that has waited longest is first */
  struct call_list watches[WATCH_BUCKETS]; /* hashed by the watched ID */
  struct call *by_user[WATCH_BUCKETS];     /* the asynchronous ones again, for engine_end_wait */
  _Atomic uint32_t watch_count;
  /* No asynchronous watch times out earlier, in each bucket and overall. With these, a round of the service thread
   * doesn't visit every watch. */
  int64_t bucket_deadlines[WATCH_BUCKETS], watch_deadline;
  uint64_t look_count;
  /* With several writers: hashes of the lanes in which recent commits made runs eligible. A claim that read before such
   * a commit and starts waiting after it would otherwise miss the run. */
  uint64_t ready_lanes[READY_LANES];
  _Atomic uint64_t ready_count; /* the total so far; the ring holds the last READY_LANES */
};

/* ---- claims; engine.lock must be held unless noted ---- */
void claims_add(struct engine *, struct call *);
bool claim_suits(const struct call *, const struct execution *);
/* Removes and returns the claim that should take this run, for a batch to execute, or NULL. Takes the lock. */
struct call *claims_take_for(struct engine *, const struct execution *);
/* Copies the arguments and the prep of the first claim that suits the run, for its declarations only. Returns NULL if
 * there is none. Takes the lock. */
struct claim_names;
const struct acquire_args *claims_peek(struct engine *, const struct execution *, struct arena *,
                                       struct claim_names *);
/* The waiting claim to wake for this run, or NULL. The lock is held. */
struct call *claims_choose_for(struct engine *, const struct execution *);
void claim_retry(struct engine *, struct call *);
void claims_retry_all(struct engine *);
struct declined_work;
void claims_retry_for_declined(struct engine *, const struct declined_work *);
/* Ends the asynchronous claims of a worker that has died, so that they get none of its runs. Takes the lock. */
void claims_end_of_worker(struct engine *, struct ff_str worker_instance_id);
bool claims_are_alike(const struct call *, const struct call *); /* whether they are equivalent */
/* One claim polls for each group of equivalent claims. If it finds work, the next two of its group poll. */
void claims_poll(struct engine *);
void claims_poll_next(struct engine *, const struct call *found);

/* ---- watches; engine.lock held ---- */
struct call_list *watch_bucket(struct engine *, struct exec_id);
/* The run or flow whose watches depend on this row. False if none can. Needs no lock. */
bool watched_id_of(enum record_kind, const void *key, struct exec_id *);
/* Called before a read, after a read that found nothing, and to make the call read again. */
void watch_add(struct engine *, struct call *);
void watch_sleep(struct engine *, struct call *);
void watch_wake(struct engine *, struct call *);
void watch_remove(struct engine *, struct call *);
/* Times out an asynchronous watch, even before its first read. Takes the lock. */
void watch_end_early(struct engine *, struct call *);
enum watch_change {
  WATCH_STATE,
  WATCH_PROGRESS, /* the state of a run that has not finished */
  WATCH_STREAM,
  WATCH_EVENTS /* not tied to an execution, so the ID is nil */
};
/* Moves the calls that wait for this change to `taken`, so that they read again. */
void watches_take(struct engine *, struct exec_id, enum watch_change, struct call_list *taken);
/* The same for calls of worker_events to which this new state of a run may matter. */
void watches_take_for_run(struct engine *, const struct execution *, struct call_list *taken);
uint32_t watches_count_runs(const struct engine *); /* of all those calls */
/* Lets calls of wait_execution return this run without a read. Its commit began at `sent_us` and has succeeded. */
void watches_give_finished_run(struct engine *, const struct execution *, int64_t sent_us);
/* Gives the committed replies, stream items and finished waits to the calls that wait for them (watch_cache.h). */
void watches_give_writes(struct engine *, const struct record_changes *);
/* Takes the calls on a run that wait for this record. */
void watches_take_if(struct engine *e, struct exec_id id,
                     bool (*awaits)(const struct call *, const void *record), const void *record,
                     struct call_list *taken);
/* For exposed values and replies (message_watch.c). Records of other kinds are ignored. */
void watches_take_for_message(struct engine *, enum record_kind, const void *record,
                              struct call_list *taken);
bool watch_is_for_message(enum op_id);
void watches_wake_all(struct engine *);
/* Whether the worker of a leased run only waits for events, and there are none. */
bool watches_have_idle_run(struct engine *, struct uuid run, uint64_t lease_epoch);
void watches_drop(struct engine *, void (*drop)(struct call_list *));
/* Whether other processes can commit without notifying this engine, so that watches must poll. */
bool watches_blind(const struct engine *);

static inline uint32_t waiters_count(const struct waiters *w) {
  return w->claims.count + w->watch_count;
}

/* ---- both; engine.lock held ---- */
/* Times out the asynchronous calls whose deadline has passed. A blocking caller enforces its own timeout. */
void waiters_expire(struct engine *, int64_t now);
int64_t waiters_deadline(const struct engine *); /* of the asynchronous ones */

/* Implements engine_end_wait. Takes the lock. */
bool waiters_end_for_user(struct engine *, const void *user);

#endif
