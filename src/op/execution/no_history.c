/*
 * Omitting and restoring the events of runs without history: see no_history.h.
 */
#include "op/execution/no_history.h"

#include "op/execution/execution.h"
#include "op/tx/overlay_impl.h"

/* Callers or other runs may look for such a run after it has completed. */
static bool uses_durable_features(const struct execution *x) {
  return x->step_count || x->idempotency_key.len || x->tags.len || x->emitted || x->mail_seq ||
         x->value_count || x->request_count || x->waitpoint_count || x->cancel_asked.len ||
         !uuid_is_nil(x->parent_id) || !uuid_is_nil(x->detached_from) || !uuid_is_nil(x->flow_id);
}

static bool is_in_first_invocation(const struct execution *x) {
  if (!x->current_lease_epoch) return x->lifecycle_phase == FF_lifecycle_phase_runnable;
  return x->current_lease_epoch == 1 && x->ownership_state == FF_ownership_state_leased;
}

/* A completion is part of the event that releases the lease. */
static void drop_lease_events(struct tx *tx, const struct execution *x) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < tx->events.count; i++) {
    struct event *event = tx->events.items[i];
    bool is_own = uuid_equal(event->execution_id, x->id) && event->partition == x->partition;
    if (!is_own || !event->lease_event) tx->events.items[count++] = event;
  }
  tx->events.count = count;
}

static void prepend_claim_event(struct tx *tx, const struct execution *x) {
  struct event *event =
      execution_lease_event(tx, x, FF_lease_event_acquired, (struct ff_str){0}, FF_revoked_by_none);
  event->at = x->lease_acquired_at;
  event->expires_at = add_saturating(event->at, x->lease_expires_at - x->lease_last_renewed_at);
  memmove(tx->events.items + 1, tx->events.items, (tx->events.count - 1) * sizeof(struct event *));
  tx->events.items[0] = event;
}

void no_history_follow(struct tx *tx, const struct execution *before, struct execution *after) {
  if (run_completed_without_history(after) ||
      (is_in_first_invocation(after) && !uses_durable_features(after))) {
    drop_lease_events(tx, after);
    return;
  }
  after->no_history = 0;
  if (before && before->no_history && before->ownership_state == FF_ownership_state_leased)
    prepend_claim_event(tx, before);
}
