/*
 * An undo that is waiting for a descendant of the failed run to finish.
 *
 * That wait has no limit, because ending the descendant would skip its cleanup. The handler's undo_waits therefore
 * names one such descendant for each waiting undo, so that `ff why` and the check for stuck runs can report it.
 */
#ifndef OP_STEP_BLOCKED_UNDO_H
#define OP_STEP_BLOCKED_UNDO_H

#include "op/execution/execution.h"

/* The key of such a line is this prefix and the digest of the undo's children. */
#define BLOCKED_UNDO_PREFIX "busy "

/* NULL unless the run is an unfinished handler, and one of its undos last found this unfinished run busy. */
enum ff_rc blocked_undo_find_blocker(struct tx *, const struct execution *,
                                     const struct execution **blocker) MUST_USE;
/* Lengthens the delay of a handler that a worker releases, so that a long wait takes few invocations. */
enum ff_rc blocked_undo_back_off(struct tx *, const struct execution *,
                                 uint64_t *delay_ms) MUST_USE;

#endif
