/*
 * The records in which an SDK saves the submissions, signals and events that a task function sent outside steps.
 *
 * A record is stored as a completed step, so that workers read and cache it with the history. It is not a step for
 * people, for the limit of steps, or for a retry's plan.
 */
#ifndef OP_STEP_RECORDED_CALLS_H
#define OP_STEP_RECORDED_CALLS_H

#include "op/step/open_steps.h"

#define RECORDED_CALLS_NAME "recorded calls"

static inline bool step_is_recorded_calls(struct ff_str name) {
  return text_equal_c(name, RECORDED_CALLS_NAME);
}

/* Whether a run that has STEPS_MAX stored steps may add one with this name. */
enum ff_rc recorded_calls_leave_room(struct tx *, const struct execution *, struct ff_str name,
                                     bool *has_room) MUST_USE;
/* Moves the records out of a list, whose array keeps its capacity. */
struct step_list recorded_calls_remove(struct arena *, struct step_list *);

#endif
