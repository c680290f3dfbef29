/*
 * Derives samples for the statistics from a record before and after an operation, so that every operation that starts,
 * retries or finishes a run is counted, and counted once.
 */
#include "op/execution/execution.h"
#include "op/tx/overlay_impl.h"
#include "op/stats/stats.h"

static void add_sample(struct tx *tx, const struct execution *x, enum stats_event event,
                       int64_t ms) {
  struct ff_str task = text_present(x->execution_kind) ? x->execution_kind : TEXT_LIT("");
  struct stats_sample sample = {task, event, tx_clock(tx, tx_now(tx)), ms};
  VEC_PUSH(tx->overlay->arena, tx->overlay->samples, sample);
}

static int64_t ms_since(const struct tx *tx, int64_t time) {
  return tx_now(tx) > time ? tx_now(tx) - time : 0;
}

static void sample_end(struct tx *tx, const struct execution *before, const struct execution *x) {
  int64_t ms = attempt_is_open(before) ? ms_since(tx, before->attempt_started_at) : -1;
  switch (x->terminal_outcome) {
    case FF_terminal_outcome_success: add_sample(tx, x, STATS_COMPLETED, ms); break;
    case FF_terminal_outcome_failed: add_sample(tx, x, STATS_FAILED, ms); break;
    case FF_terminal_outcome_expired: add_sample(tx, x, STATS_TIMED_OUT, ms); break;
    case FF_terminal_outcome_cancelled: add_sample(tx, x, STATS_CANCELLED, -1); break;
    default: break; /* a skipped member of a flow never ran */
  }
}

void stats_sample_execution(struct tx *tx, const struct execution *before,
                            const struct execution *after) {
  if (!before->started_at && after->started_at)
    add_sample(tx, after, STATS_STARTED, ms_since(tx, before->last_transition_at));
  if (before->terminal_outcome == FF_terminal_outcome_none &&
      after->terminal_outcome != FF_terminal_outcome_none)
    sample_end(tx, before, after);
  else if (after->retry_count > before->retry_count) add_sample(tx, after, STATS_RETRIED, -1);
}

void stats_sample_step(struct tx *tx, const struct step *before, const struct step *after) {
  if (after->state != FF_step_state_trying || after->tries <= (before ? before->tries : 0)) return;
  struct execution key = {.partition = after->partition, .id = after->execution_id};
  const struct execution *x = overlay_slot(tx->overlay, RECORD_KIND_execution, &key)->current;
  if (x) add_sample(tx, x, STATS_RETRIED, -1);
}
