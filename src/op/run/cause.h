/*
 * Why a run failed, is retrying or is throttled, in the terms that lists filter and group by.
 *
 * A run that fails because of a step reports the error type StepFailed, which says nothing about the problem. The run
 * therefore stores the step and the original error, so that lists need not read steps.
 */
#ifndef OP_RUN_CAUSE_H
#define OP_RUN_CAUSE_H

#include "op/step/step.h"

/* The first line of an error message, up to 300 bytes. */
struct ff_str error_summary(struct ff_str message);

/* The run is suspended until this step's next attempt. */
void cause_set(struct execution *, const struct step *);
/* An attempt of the run has failed, and failure_category and failure_reason are set. The step's name is empty if the
 * worker didn't report it. */
enum ff_rc cause_find(struct tx *, struct execution *, struct ff_str step_name,
                      struct ff_str step_key) MUST_USE;
/* Whether the cause_ fields explain the run's present status. */
bool cause_applies(const struct execution *);

static inline struct ff_str run_error_type(const struct execution *x) {
  return cause_applies(x) ? x->cause_type : x->failure_category;
}
/* The limit that holds the run back; absent if none does. */
enum ff_rc run_throttled_by(struct tx *, const struct execution *, struct ff_str *limit) MUST_USE;
/* The number, from 1, of the last attempt that the retry policy allows. 0 if the policy is unreadable. */
enum ff_rc run_max_attempts(struct tx *, const struct execution *, uint32_t *) MUST_USE;

#endif
