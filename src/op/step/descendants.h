/*
 * The search for descendants that may still be calling a step.
 *
 * A family can be too large for one transaction. The search therefore works on a list of run IDs, one on each line, and
 * the caller stores the remaining list. Each ID stands for a run and its descendants, except for detached runs.
 *
 * The search finds children through their steps. If a restart or a retry deletes those steps, the runs that may be
 * busy move to execution.former_descendants.
 */
#ifndef OP_STEP_DESCENDANTS_H
#define OP_STEP_DESCENDANTS_H

#include "op/step/open_steps.h"

/* The list of the children of these steps. */
struct ff_str descendants_of_steps(struct arena *, struct step_list);
/* Replaces idle runs with their children, as far as one transaction allows. An empty list means that all are idle.
 * Busy runs come last. */
enum ff_rc descendants_drop_idle(struct tx *, uint16_t partition, struct ff_str *ids,
                                 bool *has_busy) MUST_USE;
/* Whether the children that didn't complete, and their descendants, have finished and their running steps have
 * returned. A call that timed out may hang, so it doesn't count. With `is_overdue`, an unfinished run counts only while
 * a worker is cancelling it, for at most 5 minutes, and the runs that one transaction can't reach don't count. */
enum ff_rc descendants_have_stopped(struct tx *, const struct execution *, bool is_overdue,
                                    bool *have_stopped) MUST_USE;
/* Call this before deleting these steps of the run. */
enum ff_rc descendants_remember(struct tx *, struct execution *, struct step_list) MUST_USE;
/* Call this when a child finishes. */
void descendants_note_end(struct tx *, struct execution *parent, const struct execution *child,
                          enum ff_terminal_outcome);

#endif
