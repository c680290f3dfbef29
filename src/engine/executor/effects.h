/*
 * The effects of a commit on calls that wait, the service thread and other engines.
 *
 *   when                      on whom                                 what they do
 *   while the batch runs      a claim that suits work made eligible   it joins the batch: one commit makes and gives
 *   after the commit          watches of what was written             they look again
 *   with the batch's answers  claims that may have missed work        they try again
 *   behind the answers        the service thread, other engines       they look when something is due, or at once
 */
#ifndef ENGINE_EXECUTOR_EFFECTS_H
#define ENGINE_EXECUTOR_EFFECTS_H

#include "op/overlay.h"
#include "store/store.h"

struct batch;
struct call;
struct declined_run;
struct engine;

/* Work that is eligible now, and no waiting claim took it. */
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

/* The effects of one batch; its leader alone touches them. */
struct effects {
  int64_t next_due_at;      /* the earliest time at which anything it changed falls due */
  int64_t next_cancel_at;   /* the same of flows that owe a cancel */
  int64_t next_schedule_at; /* the same of schedules, by the clock */
  int64_t next_event_at;    /* the same of published events and their listeners */
  bool wrote;
  bool left_work;  /* a cascade goes on after the commit */
  bool registered; /* a worker */
  bool blocked;    /* something for want of a capable worker */
  /* for claims */
  bool retry_all; /* any of them may find work now */
  struct ready_work *ready;
  struct declined_work *declined;
  uint64_t ready_before; /* waiters.ready_count when the batch began */
};

/* Follows from now on what the operations of the batch change. */
void effects_follow(struct batch *);
void effects_add_declined(struct batch *, struct call *claim, const struct declined_run *runs);
/* Nothing of the batch takes effect. */
void effects_clear(struct effects *);
/* `sent_us` is when a successful commit to a network store began, and otherwise 0. */
void effects_on_watches(struct engine *, const struct store_group *, int64_t sent_us);
/* This claim of the batch found nothing and is about to wait, but there is work that it may not have seen. */
bool effects_missed_by(const struct batch *, const struct call *claim);
void effects_on_claims(struct batch *); /* engine.lock held */
/* To the service thread and other engines. Needs nothing of the batch any more. */
void effects_publish(struct engine *, const struct effects *);

#endif
