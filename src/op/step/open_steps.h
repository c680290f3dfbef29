/*
 * Tracking a run's open steps, so that timers fire and signals are delivered whatever the run is doing.
 *
 * A run is tracked from its first step until it finishes. Every open step of a tracked run has a `wake_at`, which puts
 * it into the index step_open: timers first, then throttled steps that have become ready, then other steps without a
 * timer, then children.
 *
 * A run that was retried, or whose steps a low-level worker of 0.6.0 saved, becomes tracked at its next wait or claim
 * through the worker protocol. Until then, only the wait in execution.awaited_step can end.
 */
#ifndef OP_STEP_OPEN_STEPS_H
#define OP_STEP_OPEN_STEPS_H

#include "op/step/step.h"

#include "flowfabric/invocation.h"

#define STEP_INVITED (STEP_FOREVER - 1) /* until its next acquire */
#define STEP_WAKES_WITH_CHILD (STEP_FOREVER + 1)

static inline bool step_has_timer(const struct step *s) { return s->wake_at < STEP_INVITED; }

struct step_list {
  const struct step **items;
  uint32_t count;
};

enum ff_step_kind step_kind_of(const struct step *);
bool step_is_charge(struct ff_str name);
/* Whether the step has a result that came from a function or a child, which a later step may undo. */
bool step_has_effect(const struct step *);
static inline bool step_started_after(const struct step *s, const struct step *other) {
  return other->saved && s->behind >= other->saved;
}
enum ff_history_state step_history_state(const struct tx *, const struct execution *,
                                         const struct step *);

/* Call after opening a step or changing its timer. Does nothing for a finished step or an untracked run. */
void step_track(struct execution *, struct step *);
void step_untrack(struct execution *, struct step *);
/* Starts tracking a run that has steps. Reads all of them, and gives buffered signals to its waits. */
enum ff_rc steps_start_tracking(struct tx *, struct execution *, struct step_list all) MUST_USE;
/* The run has finished. If it completed, its open steps other than children are withdrawn. */
enum ff_rc steps_stop_tracking(struct tx *, struct execution *, bool completed) MUST_USE;

/* Like every scan, these functions omit the steps that the current operation has already changed. */
enum ff_rc steps_load_all(struct tx *, const struct execution *, struct step_list *) MUST_USE;
enum ff_rc steps_load_open(struct tx *, const struct execution *, bool with_children,
                           struct step_list *) MUST_USE;
/* Adds those changed steps to a list from steps_load_open without children. */
void steps_add_staged_open(struct tx *, const struct execution *, struct step_list *);
/* The position in INDEX_step_finished at which steps_open_finished starts. */
struct step steps_finished_start(const struct execution *, uint64_t after);
/* The finished steps whose seq is above `after`, in order. `after` must be below execution.steps_saved. */
enum ff_rc steps_open_finished(struct tx *, const struct execution *, uint64_t after,
                               uint32_t expect, struct tx_scan *) MUST_USE;

/* Whether the run gave up its lease to wait for a step. */
bool execution_awaits_steps(const struct execution *);
/* Makes such a run claimable. */
void execution_wake_for_step(struct tx *, struct execution *);

/* Fires the timers that are due, so that they get a lower seq than whatever the caller finishes next. If there are any,
 * *x becomes the staged record. */
enum ff_rc steps_fire_due_timers(struct tx *, const struct execution **x) MUST_USE;
/* Wakes a run whose delay is over, unless an event holds its timers. `awaited` is from step_awaited. */
enum ff_rc steps_end_delay(struct tx *, struct execution *, const struct step *awaited,
                           bool *has_ended) MUST_USE;
/* A claim restarts the timers that were held back for the delivery of a cancellation request. */
void steps_rearm_timeouts(struct tx *, struct execution *, struct step_list);
/* The worker may now call the step's function. */
void step_make_ready(struct execution *, struct step *);

/* The oldest open wait that a signal of this name would complete; NULL = none. */
enum ff_rc step_find_listener(struct tx *, const struct execution *, struct ff_str signal,
                              const struct step **) MUST_USE;
/* The same among the tracked waits, for either a signal or a request. */
enum ff_rc step_find_open_wait(struct tx *, const struct execution *, struct ff_str signal,
                               bool takes_request, const struct step **) MUST_USE;
/* Completes an open wait with the oldest unread message that it accepts, if there is one. */
enum ff_rc step_take_buffered(struct tx *, struct execution *, struct step *) MUST_USE;

/* Whether a message must stay in the mailbox although `wait` is open. A signal with start that overtook an earlier
 * cancellation request would be read but never acted on. Later signals queue behind a held signal. */
enum ff_rc step_should_hold_signal(struct tx *, const struct execution *, const struct step *wait,
                                   bool starts_run, bool *holds) MUST_USE;
/* Gives held signals to the waits that the request has left open. */
enum ff_rc steps_take_held_signals(struct tx *, struct execution *) MUST_USE;

#endif
