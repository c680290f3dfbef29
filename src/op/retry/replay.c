/*
 * replay_execution (L-155 … L-158): an ended execution runs again with fresh retry and
 * reclaim budgets.
 *
 * Keeps attempts, epoch and counters of the past; the next claim begins an attempt of type replay.
 * What that means for the flow of a member is in replay_member.c.
 */
#include "op/child/child.h"
#include "op/child/reopen_child.h"
#include "op/execution/file_runs.h"
#include "op/flow/replay_member.h"
#include "op/retry/erasure_fence.h"
#include "op/retry/family_plan.h"
#include "op/retry/replay_steps.h"
#include "op/retry/retry_key.h"
#include "op/retry/revive.h"
#include "op/step/incomplete_undo.h"
#include "op/step/step_log.h"
#include "op/step/warnings.h"
#include "op/task/inherit.h"

#include "flowfabric/lifecycle.h"

static enum ff_rc replay_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct ff_replay_execution_args *a = args;
  (void)arena;
  TRY(text_check(a->request_id, "request_id", REQUEST_ID_MAX_BYTES, e));
  TRY(text_check(a->source_identity, "source_identity", SOURCE_IDENTITY_MAX_BYTES, e));
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e);
}

static enum ff_rc drop_result(struct tx *tx, struct execution *x) {
  const struct result *stored = NULL;
  if (x->result_external)
    TRY(tx_get_result(tx, EXECUTION_KEY(result, execution_id_of(x)), &stored));
  TRY(step_log_result(tx, x, stored ? stored->data : x->result));
  if (stored) tx_delete_result(tx, stored);
  x->result_external = 0;
  x->result = (struct ff_bytes){0};
  x->result_encoding = (struct ff_str){0};
  return FF_OK;
}

/* L-157. The replaced attempt itself stays in the record until the next claim archives it. */
static void forget_outcome(struct tx *tx, struct execution *x) {
  static const struct ff_str absent;
  x->completed_at = 0;
  x->purge_at = x->purge_held_until = 0;
  x->failure_reason = absent;
  x->failure_category = x->failure_details = absent;
  x->cancellation_reason = absent;
  x->cancelled_by = absent;
  x->replaced = 0;
  x->dismiss_reason = absent;
  x->resubmitted_as = (struct uuid){{0}};
  x->unreached_start_at = 0;
  x->history_epoch = x->current_lease_epoch;
  x->children_grace_until = 0;
  x->children_asked = x->lease_was_lost = 0;
  x->after_failure_id = (struct uuid){{0}};
  if (!x->step_count) execution_clear_progress(x);
  x->retry_count = 0;
  x->lease_reclaim_count = 0;
  x->pending_retry_reason = absent;
  x->pending_reclaim_reason = absent;
  x->pending_attempt_policy_json = absent;
  x->pending_previous_attempt_index = x->total_attempt_count ? (int64_t)x->attempt_index : -1;
  execution_move_dates(tx, x);
  x->start_by = 0;
  x->replays_before = 0;
  receipt_erase(x);
}

static struct ff_str details(struct tx *tx, const struct execution *x,
                             const struct member_replay *m) {
  if (!m->skipped_branch)
    return arena_printf(tx_arena(tx),
                        "{\"branch\":\"normal\",\"replay_count\":%u,\"replay_type\":\"normal\"}",
                        x->replay_count);
  return arena_printf(tx_arena(tx),
                      "{\"branch\":\"skipped_flow_member\",\"groups_reset\":%u,"
                      "\"replay_count\":%u,\"replay_type\":\"skipped_flow_member\"}",
                      m->groups_reset, x->replay_count);
}

/* One row for both parts: the lease history's and the operator's (L-15, L-158). */
static void append_events(struct tx *tx, const struct execution *x, const struct member_replay *m,
                          struct ff_str by) {
  struct event *event = execution_lease_event(tx, x, FF_lease_event_replay_initiated,
                                              (struct ff_str){0}, FF_revoked_by_none);
  event->operator_event = FF_operator_event_replayed;
  if (by.len) event->source_identity = by;
  event->details = details(tx, x, m);
}

static void move_back(struct tx *tx, struct execution *x, const struct member_replay *m) {
  struct execution_vector to = {.phase = FF_lifecycle_phase_runnable,
                                .eligibility = FF_eligibility_state_eligible_now,
                                .blocking = FF_blocking_reason_waiting_for_worker,
                                .attempt = FF_attempt_state_pending_replay_attempt};
  if (!m->blocked) {
    execution_move(tx, x, to, (struct ff_str){0});
    return;
  }
  to.eligibility = FF_eligibility_state_blocked_by_dependencies;
  to.blocking = FF_blocking_reason_waiting_for_children;
  execution_move(
      tx, x, to,
      arena_printf(tx_arena(tx), "waiting for dependencies after a retry: %u unsatisfied",
                   m->unsatisfied));
}

static void delay_start(struct tx *tx, struct execution *x, int64_t start_at) {
  struct execution_vector to = {.phase = FF_lifecycle_phase_runnable,
                                .eligibility = FF_eligibility_state_not_eligible_until_time,
                                .blocking = FF_blocking_reason_waiting_for_delay,
                                .attempt = FF_attempt_state_pending_replay_attempt};
  if (x->eligibility_state != FF_eligibility_state_blocked_by_dependencies)
    execution_move(tx, x, to,
                   arena_printf(tx_arena(tx), "delayed until %lld", (long long)start_at));
  x->delay_until = tx_from_clock(tx, start_at);
  execution_add_date(tx, x, DATE_DELAY);
}

static void enter_next_phase(struct tx *tx, struct execution *x, const struct retry_plan *plan) {
  x->phase_flags = plan->phase_flags;
  x->retry_mode = plan->retry_mode;
  /* A run that resumes its cleanup is dismissed when it finishes as cancelled. */
  bool stays_cancelled = plan->keeps_request && uuid_is_nil(x->parent_id);
  x->dismissal = stays_cancelled ? FF_dismissal_cancelled : FF_dismissal_none;
  if (!plan->keeps_request) {
    x->cancel_asked = (struct ff_str){0};
    x->cancel_asked_epoch = x->cancel_mail_seq = 0;
  }
  warnings_forget_ending(tx_arena(tx), x);
  for (size_t i = 0; i < plan->warnings.count; i++)
    warning_store(tx_arena(tx), x, &plan->warnings.items[i]);
}

enum ff_rc execution_replay(struct tx *tx, const struct execution *read,
                            const struct retry_plan *plan, struct ff_error *e) {
  struct member_replay member = {0};
  int64_t start_at = read->unreached_start_at;
  if (!uuid_is_nil(read->flow_id))
    TRY(replay_member(tx, read, plan->request.is_revival, &member, e));
  struct execution *x = tx_edit_execution(tx, read);
  if (!plan->request.by_parent) TRY(child_reopen_step(tx, read));
  TRY(incomplete_undo_waive(tx, x));
  TRY(task_lengthen_timeout(tx, x, e));
  TRY(drop_result(tx, x)); /* first, because the cleared steps can fill the step log */
  TRY(replay_steps(tx, x, plan, e));
  enter_next_phase(tx, x, plan);
  forget_outcome(tx, x);
  x->replay_count++;
  move_back(tx, x, &member);
  if (start_at > tx_clock(tx, tx_now(tx))) delay_start(tx, x, start_at);
  append_events(tx, x, &member, plan->request.args.source_identity);
  return FF_OK;
}

static enum ff_rc replay_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct ff_replay_execution_args *a = args;
  struct ff_replay_execution_result *r = result;
  const struct execution *read = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &read, e));
  r->outcome = FF_outcome_replayed;
  r->public_state = (uint8_t)execution_public_state(read);
  if (a->request_id.len && text_equal(a->request_id, read->replay_request_id)) return FF_OK;
  TRY(erasure_fence_retry(tx, read, e));
  struct family_plan plan;
  TRY(family_plan_make(tx, read, a, &plan, e));
  if (plan.outcome != RETRY_PROCEEDS) {
    if (e) *e = plan.error;
    return plan.error.rc;
  }
  TRY(retry_take_key(tx, read, e));
  struct revival revival = {0};
  /* The trait's replay sets neither field, and restarts only the run that it names. */
  if (a->reject_unwanted || a->skip_replaced || run_is_flow_file_step(read))
    TRY(revival_plan(tx, read, &revival));
  TRY(execution_replay(tx, read, &plan.root.plan, e));
  TRY(revival_carry_out(tx, &revival, a->source_identity, e));
  r->warnings = plan.root.plan.warnings;
  struct execution *x = tx_edit_execution(tx, read);
  if (a->request_id.len) x->replay_request_id = a->request_id;
  r->public_state = (uint8_t)execution_public_state(x);
  return FF_OK;
}

const struct op_code op_code_replay_execution = {sizeof(struct exec_id), replay_prepare,
                                                 declare_prepared_execution, replay_run};
