/*
 * Work whose worker died, and what may have killed it: one that kills its workers takes the others along twice.
 *
 * Most crashes have another cause, so trials begin with the second crash.
 * Of all that a dead worker had, one at a time is tried: its worker gets nothing beside it. When that one kills it
 * again, it was the cause, and the others come back together; so they do after TRIAL_MS. Other workers step over what
 * waits for its trial, and go on with the rest. A run that has crashed repeatedly and can't survive another crash
 * is always isolated.
 */
#ifndef OP_CLAIM_TRIAL_H
#define OP_CLAIM_TRIAL_H

#include "op/claim/candidates.h"

#define TRIAL_MS 300000

enum trial {
  TRIAL_NONE,  /* it may run beside others */
  TRIAL_ALONE, /* nothing may run beside it */
  TRIAL_WAITS  /* another one is tried first */
};

/* From the second crash, or earlier if one more crash would fail the run. */
static inline bool trial_is_needed(const struct execution *x) {
  return execution_lost_its_worker(x) &&
         (x->lease_reclaim_count >= 2 || x->lease_reclaim_count >= reclaim_cap(x, false, 0));
}
/* Whether the run is in its first invocation after a crash. */
bool trial_is_running(const struct tx *, const struct execution *);
/* For a candidate that needs a trial. */
enum ff_rc trial_judge(const struct candidates *, const struct execution *,
                       enum trial *out) MUST_USE;
/* Whoever was to run alone is claimed; `x` as it was judged. */
enum ff_rc trial_begin(struct tx *, const struct execution *x) MUST_USE;
/* Whether one that is leased was claimed to run alone: for who asks again. */
enum ff_rc trial_is_on(struct tx *, const struct execution *, bool *out) MUST_USE;

#endif
