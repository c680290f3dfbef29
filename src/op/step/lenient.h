/*
 * Runs that a worker of protocol 1 has begun.
 *
 * The SDKs fail a run whose children's inputs change, or whose step starts inside a transaction. A run that had begun
 * before those rules must finish as it would have, because failing it would undo its work. Such a run is lenient,
 * unless it was submitted with a strict definition, which had both rules.
 *
 * execution.steps_tracked tells the two sorts apart. It is 1 for a lenient run, which is also what 0.6.0 stores.
 * That field is cleared when a run finishes, so a flag carries the other value over to a retry.
 */
#ifndef OP_STEP_LENIENT_H
#define OP_STEP_LENIENT_H

#include "op/step/phase.h"

enum { TRACKED_WITH_PROTOCOL_1 = 1, TRACKED_WITH_PROTOCOL_2 = 2 };

/* For a run that starts to track its steps again. */
static inline uint8_t run_earlier_protocol(const struct execution *x) {
  return x->phase_flags & RUN_HAD_PROTOCOL_2 ? TRACKED_WITH_PROTOCOL_2 : TRACKED_WITH_PROTOCOL_1;
}

static inline bool run_may_be_lenient(const struct execution *x) {
  bool has_begun = x->steps_saved || x->replays_before || x->generation;
  uint8_t tracked = x->steps_tracked || !x->step_count ? x->steps_tracked : run_earlier_protocol(x);
  return tracked == TRACKED_WITH_PROTOCOL_1 && has_begun;
}

/* The flag would enlarge every completed run, and their reruns need it only to match children. */
static inline void run_remember_protocol(struct execution *x, bool has_completed) {
  bool is_current = x->steps_tracked == TRACKED_WITH_PROTOCOL_2;
  x->phase_flags &= (uint8_t)~RUN_HAD_PROTOCOL_2;
  if (is_current && (!has_completed || x->child_count)) x->phase_flags |= RUN_HAD_PROTOCOL_2;
}

/* Call for each command that reads or writes the run's steps. */
static inline void run_note_protocol(struct execution *x, uint32_t protocol) {
  bool is_current = protocol >= 2 && !run_may_be_lenient(x);
  x->steps_tracked = is_current ? TRACKED_WITH_PROTOCOL_2 : TRACKED_WITH_PROTOCOL_1;
}

#endif
