/*
 * The effects of a commit on waiting calls, the service thread and other engines.
 *
 *   When                      Target                             Effect
 *   while the batch runs      a claim that suits a ready run     joins the batch, and gets the run in the same commit
 *   after the commit          watches on the written records     read again
 *   with the batch's results  claims that may have missed a run  are retried
 *   after the results         the service thread, other engines  scan at the next due time, or immediately
 */
#ifndef ENGINE_EXECUTOR_EFFECTS_H
#define ENGINE_EXECUTOR_EFFECTS_H

#include "op/tx/overlay.h"
#include "store/store.h"

struct batch;
struct call;
struct declined_run;
struct engine;

/* A run that has become eligible, and that no waiting claim has taken. */
struct ready_work {
  struct ready_work *next;
  const struct execution *execution;
};

/* Runs that only some definitions of their task may take, so that no claim can try them for the others. */
struct declined_work {
  struct declined_work *next;
  struct ready_work *runs;
  uint64_t digest; /* a claim with the same digest has already declined them; 0 if none has */
};

/* The effects of one batch. Only its leader accesses them. */
struct effects {
  int64_t next_run_due_at;  /* the earliest due time among the changed runs */
  int64_t next_due_at;      /* the same for the other records */
  int64_t next_cancel_at;   /* the same for flows with members to cancel */
  int64_t next_schedule_at; /* the same for schedules, in clock time */
  int64_t next_event_at;    /* the same for published events and their listeners */
  bool wrote;
  bool notified;   /* other engines already have the hint */
  bool left_work;  /* a cascade continues after the commit */
  bool registered; /* a worker was registered */
  bool blocked;    /* a run was blocked, for example for lack of a capable worker */
  /* for claims */
  bool has_grant; /* a shard has received permits for the runs in `ready` */
  bool retry_all; /* any of them may find work now */
  struct ready_work *ready;
  struct declined_work *declined;
  uint64_t ready_before; /* waiters.ready_count when the batch began */
};

/* Starts tracking the changes that the batch's operations make. */
void effects_follow(struct batch *);
void effects_add_declined(struct batch *, struct call *claim, const struct declined_run *runs);
/* Discards the effects, as when a batch is not applied. */
void effects_clear(struct effects *);
/* `sent_us` is when a successful commit to a network store began, and otherwise 0. */
void effects_on_watches(struct engine *, const struct store_group *, int64_t sent_us);
/* Whether a claim that found nothing and is about to wait may have missed a run. */
bool effects_missed_by(const struct batch *, const struct call *claim);
void effects_on_claims(struct batch *); /* engine.lock held */
/* Notifies the service thread and other engines. It doesn't access the batch. */
void effects_publish(struct engine *, const struct effects *);

#endif
