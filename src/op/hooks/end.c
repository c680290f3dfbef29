/*
 * What the features do when a run ends, with any outcome and through any operation: see op/hooks.h.
 */
#include "op/child/after_failure.h"
#include "op/child/child.h"
#include "op/create/submit.h"
#include "op/hooks.h"
#include "op/schedule/schedule.h"
#include "op/signal/suspension.h"
#include "op/step/incomplete_undo.h"
#include "op/step/race_warnings.h"

/* What hook_run_ended needs to know about the run as it was before it ended. */
struct run_ending {
  struct after_failure handler;
  bool hands_over;
};

/* T-15, T-16 */
static struct ff_str abandon_reason(enum ff_terminal_outcome outcome) {
  if (outcome == FF_terminal_outcome_cancelled) return TEXT_LIT("cancelled");
  if (outcome == FF_terminal_outcome_expired) return TEXT_LIT("expired:execution_deadline");
  return TEXT_LIT("execution_terminal");
}

enum ff_rc hook_run_may_end(struct tx *tx, const struct execution *x) {
  enum ff_rc worst = FF_OK;
  struct after_failure handler;
  tx_note(after_failure_load(tx, x, FF_terminal_outcome_cancelled, &handler), &worst);
  tx_note(suspension_want(tx, x), &worst);
  tx_note(waitpoints_want_pending(tx, x), &worst);
  return worst;
}

enum ff_rc hook_run_ending(struct tx *tx, struct execution *x, enum ff_terminal_outcome outcome,
                           const struct run_ending **out) {
  struct run_ending *ending = ARENA_NEW(tx_arena(tx), struct run_ending);
  *out = ending;
  TRY(after_failure_load(tx, x, outcome, &ending->handler));
  if (x->has_restart) TRY(signal_start_should_hand_over(tx, x, outcome, &ending->hands_over));
  if (!uuid_is_nil(x->detached_from)) TRY(incomplete_undo_decide(tx, x, outcome));
  TRY(grant_drop(tx, x));
  TRY(suspension_abandon(tx, x, abandon_reason(outcome)));
  TRY(waitpoints_close_pending(tx, x, TEXT_LIT("execution_terminal")));
  TRY(family_end(tx, x, outcome));
  TRY(schedule_run_ended(tx, x));
  return FF_OK;
}

enum ff_rc hook_run_ended(struct tx *tx, struct execution *x, const struct run_ending *ending) {
  TRY(after_failure_start(tx, x, &ending->handler));
  TRY(after_failure_notify_ancestors(tx, x));
  if ((x->mail_count || x->open_requests) && x->terminal_outcome == FF_terminal_outcome_success)
    TRY(race_check_unread_messages(tx, x));
  if (ending->hands_over) TRY(signal_start_hand_over(tx, x));
  return stuck_signals_decide(tx, x);
}
