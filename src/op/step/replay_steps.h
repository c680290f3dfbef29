/*
 * What becomes of the steps of an execution that begins anew (replay_steps.c).
 */
#ifndef OP_STEP_REPLAY_STEPS_H
#define OP_STEP_REPLAY_STEPS_H

#include "op/step/step.h"

#include "flowfabric/lifecycle.h"

/* Another generation: no steps, no children, other effect keys, all of its time. */
enum ff_rc steps_begin_anew(struct tx *, struct execution *, struct ff_error *) MUST_USE;
/* Keeps good steps, clears failed ones, or what the arguments say instead. */
enum ff_rc replay_steps(struct tx *, struct execution *, const struct ff_replay_execution_args *,
                        struct ff_error *) MUST_USE;
/* Whether it has finished and has manual retries left. The second also checks what applies only to an operator's own
 * request. */
enum ff_rc execution_check_replayable(const struct execution *, struct ff_error *) MUST_USE;
enum ff_rc execution_check_retry(struct tx *, const struct execution *,
                                 const struct ff_replay_execution_args *,
                                 struct ff_error *) MUST_USE;
/* Retries a finished execution (replay.c). An error other than FF_MISS leaves it unchanged. */
enum ff_rc execution_replay(struct tx *, const struct execution *read,
                            const struct ff_replay_execution_args *, struct ff_error *) MUST_USE;

#endif
