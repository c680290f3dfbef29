/*
 * The execution record: what is derived from it, when it falls due, changing its vector, loading.
 *
 * Nothing here decides what an operation may do; what a vector may be is in vector.c.
 */
#include "op/execution/execution.h"

#include "op/execution/erasing.h"
#include "op/execution/no_history.h"

/* ---- derivation ---- */

enum ff_public_state execution_public_state(const struct execution *x) {
  switch (x->lifecycle_phase) {
    case FF_lifecycle_phase_active: return FF_public_state_active;
    case FF_lifecycle_phase_suspended: return FF_public_state_suspended;
    case FF_lifecycle_phase_terminal:
      switch (x->terminal_outcome) {
        case FF_terminal_outcome_success: return FF_public_state_completed;
        case FF_terminal_outcome_cancelled: return FF_public_state_cancelled;
        case FF_terminal_outcome_expired: return FF_public_state_expired;
        case FF_terminal_outcome_skipped: return FF_public_state_skipped;
        default: return FF_public_state_failed;
      }
    case FF_lifecycle_phase_runnable:
      switch (x->eligibility_state) {
        case FF_eligibility_state_not_eligible_until_time: return FF_public_state_delayed;
        case FF_eligibility_state_blocked_by_dependencies: return FF_public_state_waiting_children;
        case FF_eligibility_state_blocked_by_budget:
        case FF_eligibility_state_blocked_by_quota: return FF_public_state_rate_limited;
        default: return FF_public_state_waiting;
      }
    default: return FF_public_state_waiting;
  }
}

uint8_t execution_kind_part(struct ff_str kind) {
  return kind.len ? (uint8_t)(2 + hash_fnv1a64(kind.ptr, kind.len) % (KIND_PARTS - 2)) : 1;
}

bool execution_has_current_attempt(const struct execution *x) {
  switch (x->attempt_state) {
    case FF_attempt_state_running_attempt:
    case FF_attempt_state_attempt_interrupted:
    case FF_attempt_state_attempt_terminal: return true;
    default: return false;
  }
}

/* ---- due times ---- */

/* When a block of somebody else's is looked at first: the interval of the unblock scanner. */
enum { CALLERS_BLOCK_MS = 5000 };

static const struct uuid nobody_said = {{255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255,
                                         255, 255, 255, 255}};

struct uuid execution_blocked_on(enum ff_blocking_reason reason) {
  bool judged = reason == FF_blocking_reason_waiting_for_budget ||
                reason == FF_blocking_reason_waiting_for_quota;
  return judged ? nobody_said : (struct uuid){{0}};
}

bool execution_blocked_by_caller(const struct execution *x) {
  return uuid_equal(x->blocked_on, nobody_said);
}

struct due {
  uint32_t without;
  enum due_kind kind;
  int64_t at;
};

static void due_consider(struct due *due, enum due_kind candidate, int64_t at) {
  if (at >= due->at || (due->without >> candidate & 1)) return;
  due->kind = candidate;
  due->at = at;
}

/* One that kills its workers shall not do it in the company of the same others again. What died for a
 * second time waits somewhere in a span that grows with each death, at a place given by its id; the
 * next time at the mirrored place. So of any two that died together, each comes before the other in
 * one of two turns: the healthy one is still waiting, or done, when the other one strikes. */
enum { SPAN_MIN_MS = 10000, SPAN_MAX_MS = 60000, SPANS_MAX = 10 };

static int64_t keep_apart_ms(const struct execution *x) {
  uint32_t before = x->lease_reclaim_count;
  bool died = x->ownership_state == FF_ownership_state_lease_expired_reclaimable;
  if (!died || !before || before >= reclaim_cap(x, false, 0)) return 0;
  int64_t span_ms = x->lease_expires_at - x->lease_last_renewed_at;
  if (span_ms > SPAN_MAX_MS) span_ms = SPAN_MAX_MS;
  span_ms *= before < SPANS_MAX ? before : SPANS_MAX;
  if (span_ms < SPAN_MIN_MS) span_ms = SPAN_MIN_MS; /* short leases are renewed: the work may be long */
  uint64_t id, turn = (before - 1) / 2;
  memcpy(&id, x->id.b + 8, sizeof id);
  int64_t place = (int64_t)(hash_mix64(id ^ turn) & 1023);
  if (before % 2 == 0) place = 1023 - place;
  return span_ms * place / 1024;
}

int64_t execution_auto_reclaim_at(const struct execution *x, const struct op_config *config) {
  int64_t delay_ms = x->policy_auto_reclaim_delay_ms >= 0 ? x->policy_auto_reclaim_delay_ms
                                                          : config->auto_reclaim_delay_ms;
  if (delay_ms == INT64_MAX) return INT64_MAX;
  int64_t lost_at = x->ownership_state == FF_ownership_state_lease_revoked ? x->lease_revoked_at
                                                                           : x->lease_expired_at;
  int64_t at = add_saturating(add_saturating(lost_at, delay_ms), keep_apart_ms(x));
  return at < x->grant_expires_at ? x->grant_expires_at : at;
}

static bool has_failed_or_expired(const struct execution *x) {
  return x->terminal_outcome == FF_terminal_outcome_failed ||
         x->terminal_outcome == FF_terminal_outcome_expired;
}

int64_t execution_own_retention_ms(const struct execution *x) {
  bool is_for_failure = x->failure_retention_ms && has_failed_or_expired(x);
  return is_for_failure ? x->failure_retention_ms : x->policy_retention_ms;
}

int64_t execution_retention_ms(const struct execution *x, const struct op_config *config) {
  if (run_completed_without_history(x)) return NO_HISTORY_RETENTION_MS;
  int64_t own_ms = execution_own_retention_ms(x);
  if (own_ms >= 0) return own_ms;
  if (x->undo_alarm && config->failed_retention_ms) /* no retention is configured */
    return x->undo_alarm == UNDO_ALARM_OPEN ? INT64_MAX : config->failed_retention_ms;
  return has_failed_or_expired(x) ? config_failed_retention_ms(config) : config->retention_ms;
}

int64_t execution_purge_at(const struct execution *x, const struct op_config *config) {
  if (x->erasing == HIDDEN_BY_RETENTION) return x->completed_at;
  if (x->erasing) return INT64_MAX; /* its erasure deletes more than retention does */
  int64_t at = x->policy_retention_ms >= 0
                   ? x->purge_at
                   : add_saturating(x->completed_at, execution_retention_ms(x, config));
  /* Its children are cancelled through it, so it outlasts their grace period. */
  if (x->open_children && x->children_grace_until && at <= x->children_grace_until)
    at = x->children_grace_until + 1;
  return at > x->purge_held_until ? at : x->purge_held_until;
}

static int64_t after_timer_hold(const struct execution *x, int64_t at) {
  return x->timers_held_until && x->timers_held_until > at ? x->timers_held_until : at;
}

/* The first kind considered wins a tie: what ends the execution comes before what only moves it. */
static void consider_all(const struct execution *x, const struct op_config *config,
                         struct due *due) {
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) {
    /* what is kept for ever too: query_executions finds the ended by their due time */
    int64_t purge_at = execution_purge_at(x, config);
    if (x->purge_at) due_consider(due, DUE_PURGE, purge_at < INT64_MAX ? purge_at : INT64_MAX - 1);
    int64_t children_at = x->children_asked ? x->children_grace_until : x->completed_at;
    if (x->open_children) due_consider(due, DUE_CHILDREN, children_at);
    return;
  }
  if (x->execution_deadline_at) due_consider(due, DUE_DEADLINE, x->execution_deadline_at);
  if (x->start_by) due_consider(due, DUE_DEADLINE, x->start_by);
  if (x->step_timer_at && !x->awaits_open_steps)
    due_consider(due, DUE_STEP_TIMER, after_timer_hold(x, x->step_timer_at));
  if (x->pending_waitpoints) due_consider(due, DUE_WAITPOINT, x->waitpoint_due_at);
  if (x->lifecycle_phase == FF_lifecycle_phase_active) {
    if (x->attempt_timeout_at)
      due_consider(due, DUE_ATTEMPT_TIMEOUT, x->attempt_timeout_at);
    if (x->ownership_state == FF_ownership_state_leased)
      due_consider(due, DUE_LEASE_EXPIRY, x->lease_expires_at);
    else
      due_consider(due, DUE_AUTO_RECLAIM, execution_auto_reclaim_at(x, config));
  } else if (x->lifecycle_phase == FF_lifecycle_phase_suspended) {
    if (x->suspension_timeout_at)
      due_consider(due, DUE_SUSPENSION, x->suspension_timeout_at);
  } else if (x->eligibility_state == FF_eligibility_state_not_eligible_until_time) {
    due_consider(due, DUE_PROMOTE, after_timer_hold(x, x->delay_until));
  } else if (execution_blocked_by_caller(x)) {
    due_consider(due, DUE_RECHECK,
                 add_saturating(x->last_transition_at, CALLERS_BLOCK_MS));
  }
  if (grant_needs_expiry(x)) due_consider(due, DUE_GRANT, x->grant_expires_at);
}

enum due_kind execution_due(const struct execution *x, const struct op_config *config,
                            uint32_t without, int64_t *due_at) {
  struct due due = {without, DUE_NONE, INT64_MAX};
  consider_all(x, config, &due);
  *due_at = due.at;
  return due.kind;
}

/* ---- changing the vector ---- */

void execution_touch(struct tx *tx, struct execution *x) { x->last_mutation_at = tx_now(tx); }

void execution_move(struct tx *tx, struct execution *x, struct execution_vector to,
                    struct ff_str blocking_detail) {
  bool moved = x->lifecycle_phase != to.phase || x->ownership_state != to.ownership ||
               x->eligibility_state != to.eligibility || x->blocking_reason != to.blocking ||
               x->terminal_outcome != to.outcome || x->attempt_state != to.attempt;
  execution_move_dates(tx, x);
  x->lifecycle_phase = (uint8_t)to.phase;
  x->ownership_state = (uint8_t)to.ownership;
  x->eligibility_state = (uint8_t)to.eligibility;
  x->blocking_reason = (uint8_t)to.blocking;
  x->terminal_outcome = (uint8_t)to.outcome;
  x->attempt_state = (uint8_t)to.attempt;
  x->wait_status = FF_run_status_none;
  x->blocked_on = (struct uuid){{0}}; /* execution_block says it again */
  x->blocking_detail = blocking_detail.len ? blocking_detail : (struct ff_str){NULL, 0};
  if (moved) x->last_transition_at = tx_now(tx);
  execution_touch(tx, x);
}

/* ---- loading ---- */

enum ff_rc execution_load(struct tx *tx, struct exec_id id, const struct execution **out,
                          struct ff_error *e) {
  struct execution key; /* a lookup reads only the key fields, and zeroing the rest costs more than the lookup */
  key.partition = id.partition;
  key.id = id.uuid;
  TRY(tx_get_execution(tx, &key, out));
  if (*out && (*out)->erasing) *out = NULL;
  if (*out) return FF_OK;
  return error_set(e, FF_CODE_execution_not_found, "not found: execution");
}

void declare_execution(struct declare *d, struct exec_id id) {
  struct execution key = {.partition = id.partition, .id = id.uuid};
  declare_get(d, RECORD_KIND_execution, &key);
}

static_assert(offsetof(struct handle_body, execution) == 0, "a handle begins with its execution");

void declare_prepared_execution(struct declare *d, const void *args, const void *prep) {
  (void)args;
  declare_execution(d, *(const struct exec_id *)prep);
}

/* All kinds keyed by (partition, execution_id) begin alike: */
static_assert(offsetof(struct policy, partition) == offsetof(struct grant, partition) &&
                  offsetof(struct payload, partition) == offsetof(struct grant, partition) &&
                  offsetof(struct result, partition) == offsetof(struct grant, partition) &&
                  offsetof(struct policy, execution_id) == offsetof(struct grant, execution_id) &&
                  offsetof(struct payload, execution_id) == offsetof(struct grant, execution_id) &&
                  offsetof(struct result, execution_id) == offsetof(struct grant, execution_id),
              "one key shape");

void declare_by_execution(struct declare *d, enum record_kind kind, struct exec_id id) {
  INVARIANT(kind == RECORD_KIND_grant || kind == RECORD_KIND_policy ||
            kind == RECORD_KIND_payload || kind == RECORD_KIND_result);
  struct grant key = {.partition = id.partition, .execution_id = id.uuid};
  declare_get(d, kind, &key);
}
