/*
 * Limits on single attempts of steps.
 *
 * An attempt takes a running slot, an open slot and a start in each limit. execution.step_slots lists the slots that a
 * run's steps hold, so whichever operation ends the lease can return them without reading a step.
 *
 * A step that finds no capacity joins the limit's line, the index step_throttled. When there is capacity, settle_limit
 * invites as many steps from the front as fit. An invited step is ready, and the capacity stays reserved for it until
 * it acquires or the invitation expires. Later steps cannot overtake it, except on a shard if its run has to wait
 * for another limit. Runs can take the capacity, but the steps take turns with them (turns.h).
 */
#ifndef OP_LIMIT_STEP_SLOTS_H
#define OP_LIMIT_STEP_SLOTS_H

#include "op/execution/execution.h"

/* Takes a slot in all limits of `place` (place.h), or throttles the step. */
enum ff_rc step_slots_acquire(struct tx *, struct execution *, struct step *, struct ff_str place,
                              bool *acquired) MUST_USE;
bool step_holds_slots(const struct execution *, const struct step *);
/* The step's attempt has finished. Also takes the step out of a limit's line. */
enum ff_rc step_slots_release(struct tx *, struct execution *, struct step *) MUST_USE;
/* Runs after each operation that changed a run whose steps held slots. `after` is NULL if the run was deleted. */
enum ff_rc step_slots_follow(struct tx *, const struct execution *before,
                             struct execution *after) MUST_USE;
/* Lets a throttled step use an open slot that an ancestor has taken since. */
enum ff_rc step_slots_rejoin(struct tx *, const struct execution *, const struct step *) MUST_USE;
enum ff_rc step_slots_invite(struct tx *, struct named_limit *staged) MUST_USE;

/* The steps at the front of the line that have a valid invitation. */
struct invited_steps {
  int64_t count;
  int64_t until; /* when the first step's invitation expires; 0 if there is none */
};
enum ff_rc step_slots_find_invited(struct tx *, const struct named_limit *,
                                   struct invited_steps *) MUST_USE;

#endif
