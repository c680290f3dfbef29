/*
 * A dismissed run is an unsuccessful run whose work is no longer wanted.
 *
 * execution.dismissal holds the reasons that don't follow from other fields. An unfinished run can have this mark too,
 * but it counts only after the run has finished unsuccessfully.
 */
#ifndef OP_STEP_DISMISSAL_H
#define OP_STEP_DISMISSAL_H

#include "op/execution/execution.h"

/* Set in a child's parent_generation when a retry has deleted its step in order to repeat it.
 * Releases that don't know the flag treat such a child as one of an earlier generation. */
#define CHILD_CLEARED (UINT32_C(1) << 31)

struct run_dismissal {
  enum ff_dismissal reason;
  /* These are also set for a completed run. */
  bool has_done_ancestor; /* an ancestor has completed, or is no longer stored */
  bool is_replaced;      /* another run has taken over its work or that of an ancestor */
  bool may_be_discarded; /* the retry of an ancestor may have cleared the step that leads to it */
};

static inline bool run_has_failed(const struct execution *x) {
  return x->terminal_outcome == FF_terminal_outcome_failed ||
         x->terminal_outcome == FF_terminal_outcome_expired;
}
static inline bool run_is_unsuccessful(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_terminal &&
         x->terminal_outcome != FF_terminal_outcome_success;
}

/* Reads the run's ancestors. */
enum ff_rc run_dismissal_of(struct tx *, const struct execution *, struct run_dismissal *) MUST_USE;
/* Ignores the run's ancestors. It reads nothing unless the run was asked to cancel. */
enum ff_rc run_own_dismissal(struct tx *, const struct execution *, enum ff_dismissal *) MUST_USE;

/* Does nothing if the run already has a mark, or if the store's format has no dismissals. */
void dismissal_mark(struct tx *, const struct execution *, enum ff_dismissal);
/* Marks the run as `cancelled`, unless it failed during its cleanup, which is still wanted. */
enum ff_rc dismissal_mark_cancelled(struct tx *, const struct execution *) MUST_USE;
/* Call when a step is deleted with its run, because the step's child can be retained for longer. */
enum ff_rc dismissal_pass_to_child(struct tx *, const struct execution *,
                                   const struct step *) MUST_USE;
/* Call for each change of a marked run. */
void dismissal_follow(struct tx *, const struct execution *before, struct execution *after);

#endif
