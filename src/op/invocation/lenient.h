/*
 * Runs that a worker of protocol 1 has begun.
 *
 * The SDKs fail a run whose children's inputs change, or whose step starts inside a transaction. A run that had begun
 * before those rules must finish as it would have, because failing it would undo its work. Such a run is lenient,
 * unless it was submitted with a strict definition, which had both rules.
 *
 * execution.steps_tracked tells the two sorts apart. It is 1 for a lenient run, which is also what 0.6.0 stores.
 */
#ifndef OP_INVOCATION_LENIENT_H
#define OP_INVOCATION_LENIENT_H

#include "op/tx/tx.h"

enum { TRACKED_WITH_PROTOCOL_1 = 1, TRACKED_WITH_PROTOCOL_2 = 2 };

static inline bool run_may_be_lenient(const struct execution *x) {
  bool has_begun = x->steps_saved || x->replays_before || x->generation;
  return x->steps_tracked == TRACKED_WITH_PROTOCOL_1 && has_begun;
}

/* Call for each command that reads or writes the run's steps. */
static inline void run_note_protocol(struct execution *x, uint32_t protocol) {
  bool is_current = protocol >= 2 && !run_may_be_lenient(x);
  x->steps_tracked = is_current ? TRACKED_WITH_PROTOCOL_2 : TRACKED_WITH_PROTOCOL_1;
}

#endif
