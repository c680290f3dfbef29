/*
 * See dismissal.h.
 */
#include "op/step/dismissal.h"

#include "op/execution/status.h"
#include "op/step/phase.h"
#include "op/step/warnings.h"

enum { ANCESTORS_MAX = 16, BRANCHES_MAX = 8 }; /* each costs a load */

/* What became of the cancellation of a finished run that has no mark. A declined request counts as none. */
enum request_fate { REQUEST_NONE, REQUEST_FULFILLED, REQUEST_UNFULFILLED, REQUEST_IN_CLEANUP };

/* A cancellation needs no mark. However, if the end of another run has caused it, a retry of that run may need this
 * one again. That applies to children, and to the members of a flow whose quorum has failed. */
static bool was_cancelled_for_itself(const struct execution *x) {
  if (x->terminal_outcome != FF_terminal_outcome_cancelled) return false;
  if (text_equal_c(x->cancelled_by, "worker")) return uuid_is_nil(x->parent_id);
  return !text_equal_c(x->cancelled_by, "parent") &&
         !text_equal_c(x->cancellation_reason, "sibling_quorum_impossible");
}

static enum ff_rc find_request_fate(struct tx *tx, const struct execution *x,
                                    enum request_fate *out) {
  struct run_phase phase;
  *out = was_cancelled_for_itself(x) ? REQUEST_FULFILLED : REQUEST_NONE;
  if (!x->cancel_asked.len || !run_has_failed(x)) return FF_OK;
  enum ff_rc rc = run_phase_of(tx, x, &phase);
  if (rc == FF_OK && !phase.has_declined)
    *out = phase.cancel == CANCEL_PHASE_CLEANING ? REQUEST_IN_CLEANUP : REQUEST_UNFULFILLED;
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

static bool is_replaced(const struct execution *x) {
  return x->replaced || text_equal_c(x->cancelled_by, "replace");
}

static enum ff_dismissal own_reason(const struct execution *x, enum request_fate request) {
  if (!run_is_unsuccessful(x)) return FF_dismissal_none;
  if (x->dismissal == FF_dismissal_manual) return FF_dismissal_manual;
  if (is_replaced(x)) return FF_dismissal_superseded;
  if (request == REQUEST_IN_CLEANUP) return FF_dismissal_none;
  if (x->dismissal) return (enum ff_dismissal)x->dismissal;
  if (!uuid_is_nil(x->resubmitted_as)) return FF_dismissal_superseded; /* stored by 0.6.0 */
  return request == REQUEST_NONE ? FF_dismissal_none : FF_dismissal_cancelled;
}

enum ff_rc run_own_dismissal(struct tx *tx, const struct execution *x, enum ff_dismissal *out) {
  enum request_fate request;
  enum ff_rc rc = find_request_fate(tx, x, &request);
  *out = own_reason(x, request);
  return rc;
}

/* A fresh retry by 0.3.0 left no mark, so it looks like continuing as new. */
static bool may_be_discarded_by(const struct execution *child, const struct execution *parent) {
  return child->replaced || child->parent_generation & CHILD_CLEARED ||
         (parent && parent->replay_count && child->parent_generation != parent->generation);
}

static enum ff_rc walk_ancestors(struct tx *tx, const struct execution *x,
                                 struct run_dismissal *out, bool *is_abandoned) {
  enum ff_rc worst = FF_OK;
  for (int depth = 0; !uuid_is_nil(x->parent_id) && depth < ANCESTORS_MAX + BRANCHES_MAX; depth++) {
    bool skips_levels = depth > ANCESTORS_MAX && !uuid_is_nil(x->branch_id);
    struct execution key = {.partition = x->partition,
                            .id = skips_levels ? x->branch_id : x->parent_id};
    const struct execution *ancestor = NULL;
    enum ff_dismissal reason;
    if (tx_get_execution(tx, &key, &ancestor) == FF_MISS) return FF_MISS;
    out->may_be_discarded |= depth == ANCESTORS_MAX || may_be_discarded_by(x, ancestor);
    out->has_done_ancestor |=
        !ancestor || ancestor->terminal_outcome == FF_terminal_outcome_success;
    if (!ancestor) break;
    x = ancestor;
    /* A submission that takes the key of a completed ancestor doesn't revoke that ancestor's work. */
    if (uuid_is_nil(x->parent_id) && x->terminal_outcome == FF_terminal_outcome_success) break;
    tx_note(run_own_dismissal(tx, x, &reason), &worst);
    out->is_replaced |= is_replaced(x);
    *is_abandoned |= reason || x->terminal_outcome == FF_terminal_outcome_cancelled;
  }
  return worst;
}

enum ff_rc run_dismissal_of(struct tx *tx, const struct execution *x, struct run_dismissal *out) {
  enum request_fate request;
  bool is_abandoned = false;
  enum ff_rc worst = find_request_fate(tx, x, &request);
  *out = (struct run_dismissal){.reason = own_reason(x, request), .is_replaced = is_replaced(x)};
  tx_note(walk_ancestors(tx, x, out, &is_abandoned), &worst);
  if (out->reason || !run_is_unsuccessful(x)) return worst;
  if (out->is_replaced) out->reason = FF_dismissal_superseded;
  else if (is_abandoned && request != REQUEST_IN_CLEANUP) out->reason = FF_dismissal_parent;
  return worst;
}

/* ---- marks ---- */

void dismissal_mark(struct tx *tx, const struct execution *x, enum ff_dismissal reason) {
  if (!x->dismissal) tx_edit_execution(tx, x)->dismissal = (uint8_t)reason;
}

enum ff_rc dismissal_mark_cancelled(struct tx *tx, const struct execution *x) {
  enum request_fate request;
  TRY(find_request_fate(tx, x, &request));
  if (request != REQUEST_IN_CLEANUP && request != REQUEST_FULFILLED)
    dismissal_mark(tx, x, FF_dismissal_cancelled);
  return FF_OK;
}

/* The caller has checked that the run is cancelled or dismissed. */
enum ff_rc dismissal_pass_to_child(struct tx *tx, const struct execution *x, const struct step *s) {
  struct execution key = {.partition = s->partition, .id = s->child_id};
  const struct execution *child = NULL;
  if (uuid_is_nil(key.id) || s->state == FF_step_state_done) return FF_OK;
  if (tx_get_execution(tx, &key, &child) == FF_MISS) return FF_MISS;
  if (child && !child->erasing && run_is_unsuccessful(child) && uuid_equal(child->parent_id, x->id))
    dismissal_mark(tx, child, FF_dismissal_parent);
  return FF_OK;
}

void dismissal_follow(struct tx *tx, const struct execution *before, struct execution *after) {
  if (!before || before->lifecycle_phase == FF_lifecycle_phase_terminal) return;
  /* The task may have declined the request or failed in its cleanup, which only its steps show. */
  if (after->dismissal == FF_dismissal_cancelled && run_has_failed(after))
    after->dismissal = FF_dismissal_none;
  if (after->dismissal != FF_dismissal_superseded) return;
  if (run_stored_status(after) != FF_run_status_retrying &&
      after->attempt_state != FF_attempt_state_pending_retry_attempt)
    return;
  struct ff_run_warnings added = {0};
  warning_append_detail(tx_arena(tx), after, WARNING_dismissed_run, "superseded", &added);
  (void)warning_store(tx_arena(tx), after, added.items);
}
