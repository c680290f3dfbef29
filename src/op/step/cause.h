/*
 * Why a run failed, is retrying or is throttled, in the terms that lists filter and group by.
 *
 * A run that fails because of a step reports the error type StepFailed, which says nothing about the problem. The run
 * therefore stores the step and the original error, so that lists need not read steps.
 */
#ifndef OP_STEP_CAUSE_H
#define OP_STEP_CAUSE_H

#include "op/step/step.h"

/* The first line of an error message, up to 300 bytes. */
struct ff_str error_summary(struct ff_str message);

/* The run is suspended until this step's next attempt. */
void cause_set(struct execution *, const struct step *);
/* Whether the run failed because its task didn't catch the timeout of this wait. */
bool cause_is_timeout_of(const struct execution *, const struct step *wait);
/* Whether the cause_ fields explain the run's present status. */
bool cause_applies(const struct execution *);

static inline struct ff_str run_error_type(const struct execution *x) {
  return cause_applies(x) ? x->cause_type : x->failure_category;
}
/* The number, from 1, of the last attempt that the retry policy allows. 0 if the policy is unreadable. */
enum ff_rc run_max_attempts(struct tx *, const struct execution *, uint32_t *) MUST_USE;

#endif
