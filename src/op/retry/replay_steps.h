/*
 * Clears the steps of a run that restarts (replay_steps.c).
 */
#ifndef OP_RETRY_REPLAY_STEPS_H
#define OP_RETRY_REPLAY_STEPS_H

#include "op/retry/retry_plan.h"

/* Deletes an untracked step and its result. */
enum ff_rc step_delete(struct tx *, struct execution *, const struct step *) MUST_USE;
/* Starts a new generation, with no steps or children, new effect keys and a renewed deadline. */
enum ff_rc steps_new_generation(struct tx *, struct execution *, struct ff_error *) MUST_USE;
/* Clears the steps that the plan doesn't keep, and restarts the duration of a deadline that hasn't passed. */
enum ff_rc replay_steps(struct tx *, struct execution *, const struct retry_plan *,
                        struct ff_error *) MUST_USE;
/* Retries a finished execution (replay.c). An error other than FF_MISS leaves it unchanged. */
enum ff_rc execution_replay(struct tx *, const struct execution *read, const struct retry_plan *,
                            struct ff_error *) MUST_USE;

#endif
