/*
 * Calls that wait until a commit brings what they want.
 *
 * Claims wait for eligible work: the batch that makes some takes a claim along, and the same commit answers it. Watches
 * (wait_execution, tail_stream, subscriptions …) wait for a change, and look again after the commit that made it.
 * effects.h says when each wakes.
 */
#ifndef ENGINE_EXECUTOR_WAITERS_H
#define ENGINE_EXECUTOR_WAITERS_H

#include "engine/executor/call.h"
#include "op/execution/execution.h"

#define WATCH_BUCKETS 256
#define READY_LANES 64

/* engine.lock guards it. Counts may be read without: a call looks once more after it has joined. */
struct waiters {
  struct call_list claims;                 /* the one that has waited longest is first */
  struct call_list watches[WATCH_BUCKETS]; /* by what they watch */
  struct call *by_user[WATCH_BUCKETS];     /* the asynchronous ones again, for engine_end_wait */
  _Atomic uint32_t watch_count;
  /* No asynchronous watch times out earlier, in each bucket and overall. With these, a round of the service thread
   * doesn't visit every watch. */
  int64_t bucket_deadlines[WATCH_BUCKETS], watch_deadline;
  uint64_t look_count;
  /* Lanes (hashes) in which commits have made work eligible, with several writers: a claim that looked before such a
   * commit and comes to wait after it would miss it. */
  uint64_t ready_lanes[READY_LANES];
  _Atomic uint64_t ready_count; /* there have been so many; the last of them are known */
};

/* ---- claims; engine.lock held where nothing else is said ---- */
void claims_add(struct engine *, struct call *);
bool claim_suits(const struct call *, const struct execution *);
/* Out of the list, for a batch to run: the first that can take this work; NULL = none. Takes the lock. */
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
bool claims_are_alike(const struct call *, const struct call *); /* of one kind */
/* One claim of each kind tries for all that wait; when it finds work the next two of its kind try. */
void claims_poll(struct engine *);
void claims_poll_next(struct engine *, const struct call *found);

/* ---- watches; engine.lock held ---- */
struct call_list *watch_bucket(struct engine *, struct exec_id);
/* The run or flow whose watches depend on this row. False if none can. Needs no lock. */
bool watched_id_of(enum record_kind, const void *key, struct exec_id *);
/* Before a look, after a look that found nothing, and to make the call look again. */
void watch_add(struct engine *, struct call *);
void watch_sleep(struct engine *, struct call *);
void watch_wake(struct engine *, struct call *);
void watch_remove(struct engine *, struct call *);
/* Times out an asynchronous watch, even before its first look. Takes the lock. */
void watch_end_early(struct engine *, struct call *);
enum watch_change {
  WATCH_STATE,
  WATCH_PROGRESS, /* the state of a run that has not finished */
  WATCH_STREAM,
  WATCH_EVENTS /* of no execution: exec_id {0} */
};
/* Calls that wait for this change of it go to `taken`, to look again. */
void watches_take(struct engine *, struct exec_id, enum watch_change, struct call_list *taken);
/* The same for calls of watch_runs to which this new state of a run may matter. */
void watches_take_for_run(struct engine *, const struct execution *, struct call_list *taken);
uint32_t watches_count_runs(const struct engine *); /* of all those calls */
/* Lets calls of wait_execution return this run without a read. Its commit began at `sent_us` and has succeeded. */
void watches_give_finished_run(struct engine *, const struct execution *, int64_t sent_us);
/* Takes the calls on a run that wait for this record. */
void watches_take_if(struct engine *e, struct exec_id id,
                     bool (*awaits)(const struct call *, const void *record), const void *record,
                     struct call_list *taken);
/* For exposed values and replies (message_watch.c). Records of other kinds are ignored. */
void watches_take_for_message(struct engine *, enum record_kind, const void *record,
                              struct call_list *taken);
bool watch_is_for_message(enum op_id);
void watches_look_again(struct engine *);
/* Whether the worker of a leased run only waits for events, and there are none. */
bool watches_have_idle_run(struct engine *, struct uuid run, uint64_t lease_epoch);
void watches_drop(struct engine *, void (*drop)(struct call_list *));
/* Others commit what is waited for, and nobody tells this engine: it must look by itself. */
bool watches_blind(const struct engine *);

static inline uint32_t waiters_count(const struct waiters *w) {
  return w->claims.count + w->watch_count;
}

/* ---- both; engine.lock held ---- */
/* Answers asynchronous ones whose time is over; a caller that sleeps watches its own clock. */
void waiters_expire(struct engine *, int64_t now);
int64_t waiters_deadline(const struct engine *); /* of the asynchronous ones */

#endif
