/*
 * Finds the run that crashes its workers, so that the other runs of those workers are interrupted only twice. Most
 * crashes have another cause, so trials begin with the second crash.
 *
 * In a trial, one of the crashed worker's runs executes alone on a worker. If that worker crashes too, the run was the
 * cause, and the other runs are released together. They are also released after TRIAL_MS. Meanwhile, other workers skip
 * the runs that await a trial. A run that has crashed repeatedly and can't survive another crash is always isolated.
 */
#ifndef OP_CLAIM_TRIAL_H
#define OP_CLAIM_TRIAL_H

#include "op/claim/candidates.h"

#define TRIAL_MS 300000

enum trial {
  TRIAL_NONE,  /* the run may share its worker */
  TRIAL_ALONE, /* the run must be alone on its worker */
  TRIAL_WAITS  /* another run is tried first */
};

/* From the second crash, or earlier if one more crash would fail the run. */
static inline bool trial_is_needed(const struct execution *x) {
  return execution_lost_its_worker(x) &&
         (x->lease_reclaim_count >= 2 || x->lease_reclaim_count >= reclaim_cap(x, false, 0));
}
/* Whether the run is in its first invocation after a crash. */
bool trial_is_running(const struct tx *, const struct execution *);
/* For a candidate that needs a trial. */
enum ff_rc trial_decide(const struct candidates *, const struct execution *,
                        enum trial *out) MUST_USE;
/* Records that a run was claimed to execute alone. `x` is the record that was passed to trial_decide. */
enum ff_rc trial_begin(struct tx *, const struct execution *x) MUST_USE;
/* Whether a leased run was claimed to execute alone. A repeated claim needs this. */
enum ff_rc trial_is_on(struct tx *, const struct execution *, bool *out) MUST_USE;

#endif
