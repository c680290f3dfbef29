/*
 * What the change of an execution counts for: claims and ends of attempts (M-7, M-22), once for its lane and once
 * for its namespace, kind and lane.
 *
 * Read off the record before and after the operation, so that every operation that claims or ends
 * counts, and each change once.
 */
#include "op/execution/execution.h"
#include "op/tx/overlay_impl.h"

static uint64_t us_between(int64_t from_ms, int64_t to_ms) {
  return from_ms && to_ms > from_ms ? (uint64_t)(to_ms - from_ms) * 1000 : 0;
}

/* An attempt that was interrupted and is followed by a reclaim has no outcome. */
static int outcome_of(const struct tx *tx, const struct execution *x) {
  switch (x->attempt_lifecycle) {
    case FF_attempt_lifecycle_ended_success: return METRIC_end_ok;
    case FF_attempt_lifecycle_ended_cancelled: return METRIC_end_cancelled;
    case FF_attempt_lifecycle_ended_failure: break;
    case FF_attempt_lifecycle_interrupted_reclaimed:
      return x->terminal_outcome == FF_terminal_outcome_failed ? METRIC_end_error : -1;
    default: return -1;
  }
  if (x->attempt_state == FF_attempt_state_pending_retry_attempt) return METRIC_end_retry;
  bool expired = x->terminal_outcome == FF_terminal_outcome_expired;
  return tx->timed_out || expired ? METRIC_end_timeout : METRIC_end_error;
}

static void add(struct tx *tx, enum metric metric, struct ff_str name, int word, uint64_t n) {
  struct overlay_count count = {metric, (unsigned)word, name, n};
  VEC_PUSH(tx->overlay->arena, tx->overlay->counts, count);
}

static struct ff_str work_of(struct tx *tx, const struct execution *x) {
  return metric_work(tx->overlay->arena, x->namespace_, x->execution_kind, x->lane_id);
}

static void count_claim(struct tx *tx, const struct execution *x, uint64_t waited_us) {
  add(tx, METRIC_wait_to_claim, x->lane_id, 0, waited_us);
  add(tx, METRIC_work_wait, work_of(tx, x), 0, waited_us);
}

static void count_end(struct tx *tx, const struct execution *x, int outcome) {
  uint64_t took_us = us_between(x->attempt_started_at, x->attempt_ended_at);
  struct ff_str work = work_of(tx, x);
  add(tx, METRIC_attempt_outcome, x->lane_id, outcome, 1);
  add(tx, METRIC_claim_to_end, x->lane_id, 0, took_us);
  add(tx, METRIC_work_outcome, work, outcome, 1);
  add(tx, METRIC_work_duration, work, 0, took_us);
}

static void count_lost_worker(struct tx *tx, const struct execution *x) {
  add(tx, METRIC_work_worker_lost, work_of(tx, x), 0, 1);
}

void execution_count(struct tx *tx, const struct execution *before, const struct execution *after) {
  if (after->current_lease_epoch != before->current_lease_epoch) {
    if (execution_is_ready(before))
      count_claim(tx, after, us_between(before->last_transition_at, after->lease_acquired_at));
    else if (after->lease_reclaim_count > before->lease_reclaim_count) count_lost_worker(tx, after);
    return;
  }
  if (!attempt_is_open(before) || attempt_is_open(after)) return;
  if (after->attempt_lifecycle == FF_attempt_lifecycle_interrupted_reclaimed)
    count_lost_worker(tx, after);
  int outcome = outcome_of(tx, after);
  if (outcome >= 0) count_end(tx, after, outcome);
}
