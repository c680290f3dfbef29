/*
 * Steps whose function has been called and has not returned.
 *
 * A worker reports such a step only if it takes long, or when the lease ends. step.started_epoch is the lease under
 * which its current attempt started. The step is `running` while that lease is held and `interrupted` afterwards, so
 * ending a lease writes no step. Saving or failing the attempt clears the mark, and withdrawing the step keeps it.
 *
 * A lost lease may still report starts and save results (step.saved_late), unless the history has changed since.
 * execution.history_epoch is the last lease for which it has. execution.lease_was_lost is set if something other than
 * the worker ended the last lease, in which case a step may have started without being reported.
 */
#ifndef OP_STEP_RUNNING_H
#define OP_STEP_RUNNING_H

#include "op/step/open_steps.h"

/* The error type of a step that runs at most once, and was interrupted. */
#define STEP_INTERRUPTED "StepInterrupted"

/* Like step_history_state, but for people: it can also be running or interrupted. */
enum ff_history_state step_shown_state(const struct tx *, const struct execution *,
                                       const struct step *);

/* Whether the step exists only because its start was reported. Workers see such a step as absent. */
static inline bool step_is_only_started(const struct step *s) {
  return s->started_epoch && !s->tries && !s->saved;
}

/* Sets c->lease_lost if the caller's lease is lost and may still write steps. */
enum ff_rc step_call_allow_lost_lease(struct step_call *, struct ff_error *) MUST_USE;
/* Marks c->step as started under the caller's lease. */
void step_call_mark_started(struct step_call *);

#endif
