/*
 * Blocking and unblocking eligible work: unblock_execution, place_hold, release_hold (L-152, L-153).
 *
 * There is one transition in each direction. attempt_state is kept, so that the next claim goes on
 * as it would have.
 */
#include "op/execution/block.h"
#include "op/execution/pause.h"
#include "op/hooks.h"

#include "flowfabric/schedule.h"

/* ---- what each reason makes of the state (EN-3) ---- */

static enum ff_eligibility_state eligibility_of(enum ff_blocking_reason reason) {
  switch (reason) {
    case FF_blocking_reason_waiting_for_budget: return FF_eligibility_state_blocked_by_budget;
    case FF_blocking_reason_waiting_for_quota: return FF_eligibility_state_blocked_by_quota;
    case FF_blocking_reason_waiting_for_capable_worker:
      return FF_eligibility_state_blocked_by_route;
    case FF_blocking_reason_paused_by_operator: return FF_eligibility_state_blocked_by_operator;
    case FF_blocking_reason_paused_by_policy: return FF_eligibility_state_blocked_by_lane_state;
    default: return FF_eligibility_state_not_applicable; /* not in the table */
  }
}

static bool is_hold(enum ff_blocking_reason reason) {
  return reason == FF_blocking_reason_paused_by_operator ||
         reason == FF_blocking_reason_paused_by_policy;
}

void block_parse_reason(struct ff_str text, struct block_prep *p) {
  int word = ff_word_parse(FF_WORD_blocking_reason, text);
  p->reason = word < 0 ? FF_blocking_reason_none : (enum ff_blocking_reason)word;
  p->known = eligibility_of(p->reason) != FF_eligibility_state_not_applicable;
}

static struct ff_str reason_text(enum ff_blocking_reason reason) {
  return ff_text(ff_word(FF_WORD_blocking_reason, reason));
}

static enum ff_rc refuse_reason(const char *operation, struct ff_str reason, const char *field,
                                struct ff_error *e) {
  return error_field(e, FF_CODE_invalid_blocking_reason, field, "%s: " TEXT_FMT, operation,
                     TEXT_ARG(reason));
}

/* ---- the two transitions ---- */

bool block_is_allowed(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_runnable &&
         x->ownership_state == FF_ownership_state_unowned &&
         execution_is_ready(x);
}

static void move_runnable(struct tx *tx, struct execution *x, enum ff_eligibility_state eligibility,
                          enum ff_blocking_reason reason, struct ff_str detail) {
  execution_move(tx, x,
                 (struct execution_vector){.phase = FF_lifecycle_phase_runnable,
                                           .eligibility = eligibility,
                                           .blocking = reason,
                                           .attempt = (enum ff_attempt_state)x->attempt_state},
                 detail);
}

enum ff_rc execution_block(struct tx *tx, const struct execution *read,
                           enum ff_blocking_reason reason, struct uuid on, struct ff_str detail) {
  struct execution *x = tx_edit_execution(tx, read);
  TRY(grant_drop(tx, x));
  move_runnable(tx, x, eligibility_of(reason), reason, detail);
  x->blocked_on = on;
  return FF_OK;
}

static bool is_blocked(const struct execution *x, enum ff_blocking_reason reason) {
  return x->lifecycle_phase == FF_lifecycle_phase_runnable && x->blocking_reason == reason &&
         x->eligibility_state == eligibility_of(reason);
}

void execution_unblock(struct tx *tx, const struct execution *read) {
  move_runnable(tx, tx_edit_execution(tx, read), FF_eligibility_state_eligible_now,
                FF_blocking_reason_waiting_for_worker, (struct ff_str){0});
}

/* For whom somebody has asked: not who may not start any more, as his flow is cancelled (FU-4). */
enum ff_rc block_release(struct tx *tx, const struct execution *x, struct ff_error *e) {
  bool resumes = x->attempt_state == FF_attempt_state_attempt_interrupted, refused = false;
  TRY(flow_refuses(tx, x, resumes, &refused));
  if (refused) return error_set(e, FF_CODE_execution_not_eligible, "the run's flow is cancelled");
  execution_unblock(tx, x);
  return FF_OK;
}

/* ---- unblock_execution: FU-1 … FU-5 ---- */

static enum ff_rc unblock_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_unblock_execution_args *a = args;
  struct block_prep *p = prep;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  block_parse_reason(a->expected_blocking_reason, p);
  if (p->known && !is_hold(p->reason)) return FF_OK;
  return refuse_reason("unblock_execution", a->expected_blocking_reason,
                       "expected_blocking_reason", e);
}

static enum ff_rc unblock_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct block_prep *p = prep;
  struct ff_unblock_execution_result *r = result;
  const struct execution *x = NULL;
  (void)args;
  TRY(execution_load(tx, p->id, &x, e));
  if (!is_blocked(x, p->reason)) return error_set(e, FF_CODE_execution_not_eligible, NULL);
  TRY(block_release(tx, x, e));
  r->outcome = FF_outcome_unblocked;
  return FF_OK;
}

const struct op_code op_code_unblock_execution = {sizeof(struct block_prep), unblock_prepare,
                                                  declare_prepared_execution, unblock_run};

/* ---- place_hold, release_hold: S-25, S-26 ---- */

static enum ff_rc hold_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_place_hold_args *a = args;
  struct block_prep *p = prep;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  TRY(text_check(a->reason_detail, "reason_detail", BLOCK_DETAIL_MAX_BYTES, e));
  block_parse_reason(text_present(a->reason) ? a->reason : TEXT_LIT("paused_by_operator"), p);
  return is_hold(p->reason) ? FF_OK : refuse_reason("place_hold", a->reason, "reason", e);
}

static enum ff_rc hold_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_place_hold_args *a = args;
  const struct block_prep *p = prep;
  struct ff_place_hold_result *r = result;
  const struct execution *x = NULL;
  TRY(execution_load(tx, p->id, &x, e));
  exec_id_format(p->id, &r->execution_id);
  r->reason = reason_text(p->reason);
  r->outcome = FF_outcome_already_held;
  if (is_blocked(x, p->reason)) return FF_OK;
  if (!block_is_allowed(x)) return error_set(e, FF_CODE_execution_not_eligible, NULL);
  r->outcome = FF_outcome_held;
  return execution_block(tx, x, p->reason, execution_blocked_on(p->reason), a->reason_detail);
}

const struct op_code op_code_place_hold = {sizeof(struct block_prep), hold_prepare,
                                           declare_prepared_execution, hold_run};

static enum ff_rc release_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_release_hold_args *a = args;
  struct block_prep *p = prep;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  if (!text_present(a->expected_blocking_reason)) return FF_OK;
  block_parse_reason(a->expected_blocking_reason, p);
  if (is_hold(p->reason)) return FF_OK;
  return refuse_reason("release_hold", a->expected_blocking_reason, "expected_blocking_reason", e);
}

static enum ff_rc release_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct block_prep *p = prep;
  struct ff_release_hold_result *r = result;
  const struct execution *x = NULL;
  (void)args;
  TRY(execution_load(tx, p->id, &x, e));
  bool held = p->known ? is_blocked(x, p->reason)
                       : is_blocked(x, FF_blocking_reason_paused_by_operator) ||
                             is_blocked(x, FF_blocking_reason_paused_by_policy);
  bool unpauses = x->paused_at && p->reason != FF_blocking_reason_paused_by_policy;
  if (!held && !unpauses) return error_set(e, FF_CODE_execution_not_eligible, NULL);
  TRY(unpauses ? pause_end(tx, x, e) : block_release(tx, x, e));
  r->outcome = FF_outcome_released;
  exec_id_format(p->id, &r->execution_id);
  return FF_OK;
}

const struct op_code op_code_release_hold = {sizeof(struct block_prep), release_prepare,
                                             declare_prepared_execution, release_run};
