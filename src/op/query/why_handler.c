/*
 * See why_handler.h.
 */
#include "op/query/why_handler.h"

#include "op/access/access.h"
#include "op/child/after_failure.h"
#include "op/execution/settle.h"
#include "op/limit/run_status.h"
#include "op/step/blocked_undo.h"
#include "op/step/incomplete_undo.h"
#include "op/step/phase.h"
#include "op/step/warnings.h"

static enum ff_rc explain_delay(struct tx *tx, const struct execution *handler,
                                struct ff_str *sentence) {
  struct execution key = {.partition = handler->partition, .id = handler->detached_from};
  const struct execution *failed = NULL;
  struct step_list steps = {0};
  struct ff_str awaited = TEXT_LIT("any running steps");
  TRY(tx_get_execution(tx, &key, &failed));
  if (failed && failed->child_count && !lease_settles_at(failed, failed->current_lease_epoch)) {
    *sentence = TEXT_LIT(
        "waiting for the child runs of the failed run to stop; "
        "a handler with the option `immediate` starts at once");
    return FF_OK;
  }
  if (!failed || !failed->unsettled.len) return FF_OK;
  if (access_sees_run(tx, failed)) TRY(steps_load_all(tx, failed, &steps));
  for (uint32_t i = 0; i < steps.count; i++) {
    if (steps.items[i]->started_epoch != failed->current_lease_epoch) continue;
    awaited = arena_printf(tx_arena(tx), "step \"" TEXT_FMT "\"", TEXT_ARG(steps.items[i]->name));
    break;
  }
  *sentence = arena_printf(tx_arena(tx),
                           "waiting for " TEXT_FMT
                           " of the failed run to return, for at most the worker's grace period; "
                           "a handler with the option `immediate` starts at once",
                           TEXT_ARG(awaited));
  return FF_OK;
}

static enum ff_rc mention_blocked_undo(struct tx *tx, const struct execution *handler,
                                       struct ff_str *sentence) {
  const struct execution *blocker = NULL;
  uint8_t status = 0;
  struct ff_id id;
  TRY(blocked_undo_find_blocker(tx, handler, &blocker));
  if (!blocker || !access_sees_run(tx, blocker)) return FF_OK;
  TRY(run_status(tx, blocker, &status));
  exec_id_format_plain(execution_id_of(blocker), &id);
  *sentence = arena_printf(tx_arena(tx),
                           TEXT_FMT
                           "; an undo is waiting for child run %s (%s), so let that run finish, "
                           "or cancel it to skip its cleanup",
                           TEXT_ARG(*sentence), id.text, ff_word(FF_WORD_run_status, status));
  return FF_OK;
}

static enum ff_rc describe_handler(struct tx *tx, const struct execution *x,
                                   struct ff_blocker *out) {
  const struct execution *handler = NULL;
  struct undone_steps undone = {0};
  uint8_t status = 0;
  struct ff_id id;
  TRY(after_failure_find(tx, x, &handler));
  if (!handler || !access_sees_run(tx, handler)) return FF_OK;
  TRY(run_status(tx, handler, &status));
  if (handler->lifecycle_phase == FF_lifecycle_phase_terminal)
    TRY(undone_steps_load_pending(tx, x, &undone));
  exec_id_format_plain(execution_id_of(handler), &id);
  const struct undone_step *open = undone_steps_find_open(undone);
  const char *word = ff_word(FF_WORD_run_status, status);
  *out = (struct ff_blocker){.kind = TEXT_LIT("handler"),
                             .id = arena_text(tx_arena(tx), ff_text(id.text)),
                             .detail = ff_text(word)};
  if (!open) return FF_OK;
  struct ff_str step = step_label(tx_arena(tx), open->name, open->step_key);
  const char *dismissed = handler->undo_alarm == UNDO_ALARM_DISMISSED ? " (dismissed)" : "";
  out->detail = arena_printf(tx_arena(tx), "%s%s; the undo of step " TEXT_FMT " did not complete",
                             word, dismissed, TEXT_ARG(step));
  return FF_OK;
}

enum ff_rc mention_failure_handler(struct tx *tx, const struct execution *x,
                                   struct ff_str *sentence, struct ff_blocker *blocker) {
  if (after_failure_is_delayed(x)) return explain_delay(tx, x, sentence);
  TRY(mention_blocked_undo(tx, x, sentence));
  if (undo_is_incomplete(x) && !run_has_stuck_signals(x))
    *sentence = arena_printf(tx_arena(tx),
                             TEXT_FMT "; an undo did not complete, so retry or dismiss this run",
                             TEXT_ARG(*sentence));
  return describe_handler(tx, x, blocker);
}
