/*
 * The alarm for a failure handler that has finished although one of its undos did not complete. It
 * also covers a handler that failed outside an undo, because the server can't know which undos would have followed.
 *
 * The handler's undo_alarm is decided whenever the handler finishes. While it is open, the handler has an
 * incomplete_undo record, through which count_stuck_runs finds it, and the default retention deletes neither the
 * handler nor its run. A dismissal ends the alarm, but the step doesn't count as undone.
 */
#ifndef OP_STEP_INCOMPLETE_UNDO_H
#define OP_STEP_INCOMPLETE_UNDO_H

#include "op/execution/execution.h"

static inline bool undo_is_incomplete(const struct execution *handler) {
  return handler && handler->undo_alarm == UNDO_ALARM_OPEN &&
         handler->lifecycle_phase == FF_lifecycle_phase_terminal;
}

/* A detached run, which may be a handler, is about to finish. */
enum ff_rc incomplete_undo_decide(struct tx *, const struct execution *,
                                  enum ff_terminal_outcome) MUST_USE;
/* Does nothing unless the run is a handler with an open alarm. */
enum ff_rc incomplete_undo_dismiss(struct tx *, const struct execution *) MUST_USE;
/* The failed run restarts without the undo. */
enum ff_rc incomplete_undo_waive(struct tx *, const struct execution *failed) MUST_USE;
/* Deletes the record of a handler with an open alarm. */
enum ff_rc incomplete_undo_delete(struct tx *, const struct execution *) MUST_USE;
/* Whether the failed run is retained indefinitely because of its handler's alarm. */
enum ff_rc incomplete_undo_retains(struct tx *, const struct execution *failed,
                                   bool *retains) MUST_USE;

/* The same alarm, for a run that has failed with unread signals. Only its retry would act on them. Call when the run
 * has finished, and when a finished run gets a signal. */
enum ff_rc stuck_signals_decide(struct tx *, const struct execution *) MUST_USE;
bool run_has_stuck_signals(const struct execution *);

#endif
