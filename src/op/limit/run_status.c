/*
 * The status that users see: see run_status.h.
 */
#include "op/limit/run_status.h"

#include "op/hooks.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/queue.h"
#include "op/step/step.h"
#include "op/task/inherit.h"
#include "op/task/hold.h"

enum ff_rc run_status(struct tx *tx, const struct execution *x, uint8_t *status) {
  uint8_t state;
  bool paused = false;
  *status = (uint8_t)run_stored_status(x);
  if (!execution_is_ready(x) && x->task_hold != FF_task_hold_parked) return FF_OK;
  enum ff_rc worst = run_is_paused(tx, x, &paused);
  tx_note(queue_shown_state(tx, x, &state), &worst);
  if (state == FF_public_state_rate_limited) *status = FF_run_status_throttled;
  if (paused) *status = FF_run_status_paused;
  return worst;
}

enum ff_rc run_status_word(struct tx *tx, const struct execution *x, struct ff_str *word) {
  uint8_t status;
  *word = TEXT_LIT("");
  if (!x || x->erasing) return FF_OK;
  enum ff_rc rc = run_status(tx, x, &status);
  *word = ff_text(ff_word(FF_WORD_run_status, status));
  return rc;
}

enum ff_rc run_queue(struct tx *tx, const struct execution *x, struct ff_str *queue) {
  const struct registered_task *task = NULL;
  *queue = execution_queue(x);
  if (!x->kind_offer || x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  if (x->inherited & INHERITS_FAILED_QUEUE) return FF_OK;
  if (task_find(tx, x->execution_kind, &task) == FF_MISS) return FF_MISS;
  if (task) *queue = task->lane_id;
  return FF_OK;
}

enum ff_rc run_throttled_by(struct tx *tx, const struct execution *x, struct ff_str *limit) {
  if (x->wait_status == FF_run_status_throttled && text_nonempty(x->awaited_step)) {
    struct step key =
        step_key_of(x, x->awaited_step, x->awaited_key.len ? x->awaited_key : TEXT_LIT(""));
    const struct step *throttled = NULL;
    enum ff_rc rc = tx_get_step(tx, &key, &throttled);
    *limit = throttled ? throttled->throttled_by : (struct ff_str){0};
    return rc == FF_MISS ? rc : FF_OK;
  }
  struct queue_blocker refusal;
  enum ff_rc rc = queue_blocker(tx, x, &refusal);
  *limit = refusal.name;
  return rc;
}

enum ff_rc run_check_expected_status(struct tx *tx, const struct execution *x, struct ff_str list,
                                     struct ff_error *e) {
  uint8_t status = 0;
  bool is_expected = false;
  TRY(run_status(tx, x, &status));
  for (size_t start = 0, end = 0; start <= list.len; start = end + 1) {
    for (end = start; end < list.len && list.ptr[end] != ',';) end++;
    struct ff_str word = text_of(list.ptr + start, end - start);
    int listed = ff_word_parse(FF_WORD_run_status, word);
    if (listed <= FF_run_status_none)
      return error_field(e, FF_CODE_invalid_input, "expected_status",
                         "unknown status `" TEXT_FMT "`; use a status such as queued or running",
                         TEXT_ARG(word));
    is_expected |= listed == status;
  }
  if (is_expected) return FF_OK;
  return error_set(e, FF_CODE_state_changed, "the run's status has changed to %s",
                   ff_word(FF_WORD_run_status, status));
}
