/*
 * edit_run: replaces the input or the start time of a run.
 *
 * An edit writes the run's record, as a claim does, so a run starts either before the edit is rejected or with all of
 * its changes.
 */
#include "base/json/json_scan.h"
#include "flowfabric/control.h"
#include "op/values/encrypted.h"
#include "op/execution/expiry.h"
#include "op/execution/pause.h"
#include "op/execution/rewrite.h"
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/step/phase.h"
#include "op/task/inherit.h"
#include "op/task/input_check.h"
#include "op/task/limit_by.h"
#include "op/task/run_settings.h"
#include "op/values/value_types.h"

static bool has_delay(const struct ff_edit_run_args *a) { return a->has_delay_ms || a->delay_ms; }

static bool changes_start(const struct ff_edit_run_args *a) {
  return a->delay_until || has_delay(a);
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_edit_run_args *a = args;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e));
  TRY(encoding_check(a->payload_encoding, "payload_encoding", e));
  TRY(text_check(a->definition, "definition", DEFINITION_MAX_BYTES, e));
  if (a->input_payload.len > config->max_input_payload_bytes)
    return error_field(e, FF_CODE_payload_too_large, "input_payload",
                       "%zu bytes exceeds the limit of %llu; store the input elsewhere and pass "
                       "a reference to it",
                       a->input_payload.len, (unsigned long long)config->max_input_payload_bytes);
  if (a->delay_until && has_delay(a))
    return error_field(e, FF_CODE_invalid_input, "delay_ms",
                       "cannot be combined with a start time");
  return FF_OK;
}

static enum ff_rc reject_state(struct ff_error *e, const char *problem) {
  return error_set(e, FF_CODE_execution_not_eligible, "%s", problem);
}

/* ---- the start time ---- */

static enum ff_rc check_start_is_before(int64_t start_at, int64_t limit_at, const char *limit,
                                        const struct ff_edit_run_args *a, struct ff_error *e) {
  if (!limit_at || start_at < limit_at) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, has_delay(a) ? "delay_ms" : "delay_until",
                     "the run must start before its %s, but would start %lld ms after it", limit,
                     (long long)(start_at - limit_at));
}

static void delay_start(struct tx *tx, struct execution *x, int64_t until) {
  struct execution_vector delayed = {.phase = FF_lifecycle_phase_runnable,
                                     .eligibility = FF_eligibility_state_not_eligible_until_time,
                                     .blocking = FF_blocking_reason_waiting_for_delay,
                                     .attempt = (enum ff_attempt_state)x->attempt_state};
  /* Unlike a hold, a pause outlasts a delay. */
  if (pause_or_hold_applies(x) && !x->paused_at) {
    x->paused_at = tx_now(tx);
    if (!x->held_reason.len) x->pause_reason = x->blocking_detail;
  }
  x->task_hold = FF_task_hold_none; /* a claim checks the task again after the delay */
  x->dates &= (uint8_t)~DATE_DELAY;
  x->delay_until = until;
  if (x->eligibility_state == FF_eligibility_state_blocked_by_dependencies) return;
  execution_move(tx, x, delayed,
                 arena_printf(tx_arena(tx), "delayed until %lld", (long long)tx_clock(tx, until)));
}

static bool has_policy_hold(const struct execution *x) {
  if (x->held_reason.len) return !pause_or_hold_applies(x);
  return x->eligibility_state == FF_eligibility_state_blocked_by_lane_state && !x->task_hold;
}

/* Counts an expiry that was given as a duration from the new start time. A date stays as it is. */
static enum ff_rc postpone_expiry(struct tx *tx, struct execution *x, struct ff_error *e) {
  const struct registered_task *task = NULL;
  struct policy_facts policy;
  int64_t previous = x->start_by;
  TRY(execution_policy(tx, x, &policy, e));
  TRY(task_find(tx, x->execution_kind, &task));
  expiry_apply(tx, x, &policy);
  task_apply_expiry(tx, x, task);
  if (!x->start_by) x->start_by = previous; /* its task no longer has the setting */
  return FF_OK;
}

static enum ff_rc change_start(struct tx *tx, struct execution *x, const struct ff_edit_run_args *a,
                               struct ff_error *e) {
  int64_t delay_ms = a->delay_ms < STEP_FOREVER ? (int64_t)a->delay_ms : STEP_FOREVER;
  int64_t start_at = has_delay(a) ? tx_now(tx) + delay_ms : a->delay_until;
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal || expiry_has_passed(tx, x))
    return reject_state(e, "the start time cannot change, because the run has finished");
  if (x->total_attempt_count)
    return reject_state(e, "the start time cannot change, because the run has already started");
  if (a->previous_start_at && x->delay_until > tx_now(tx) &&
      x->delay_until != a->previous_start_at && x->delay_until != start_at)
    return error_set(e, FF_CODE_state_changed,
                     "the run's start time has been changed since you loaded it");
  if (start_at <= tx_now(tx)) {
    execution_wake(tx, x);
    return FF_OK;
  }
  if (has_policy_hold(x)) return reject_state(e, "the run is on hold; release the hold first");
  delay_start(tx, x, start_at);
  if (!has_delay(a)) execution_add_date(tx, x, DATE_DELAY);
  if (x->start_by && start_at >= x->start_by) TRY(postpone_expiry(tx, x, e));
  TRY(check_start_is_before(start_at, x->start_by, "expiry", a, e));
  return check_start_is_before(start_at, x->execution_deadline_at, "deadline", a, e);
}

/* ---- the input ---- */

static enum ff_rc check_input_can_change(struct tx *tx, const struct execution *x,
                                         struct ff_error *e) {
  struct run_phase phase;
  if (!uuid_is_nil(x->parent_id))
    return reject_state(e, "a child run gets its input from its parent; edit the parent instead");
  if (x->terminal_outcome == FF_terminal_outcome_success)
    return reject_state(e, "the input cannot change, because the run has completed");
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal && x->total_attempt_count)
    return reject_state(e,
                        "the input cannot change, because the run has already started; "
                        "cancel the run, then edit and retry it");
  TRY(run_phase_of(tx, x, &phase));
  if (phase.handler == HANDLER_PHASE_UNFINISHED || phase.handler == HANDLER_PHASE_UNDO_INCOMPLETE)
    return reject_state(e, "the input cannot change until the run's failure handler has completed");
  return FF_OK;
}

static bool is_encrypted(struct ff_bytes input) {
  return input.len && value_is_encrypted(text_of(input.ptr, input.len));
}

/* /v1/runs returns JSON without the white space around it. */
static struct ff_str trim_json(struct ff_str text) {
  struct ff_str value;
  return text.len && json_scan_all(text, &value, NULL) ? value : text;
}

static bool is_same_input(struct ff_bytes stored, struct ff_str other) {
  return text_equal(trim_json(text_of(stored.ptr, stored.len)), trim_json(other));
}

static enum ff_rc derive_limits_again(struct tx *tx, struct execution *x, struct ff_error *e) {
  const struct registered_task *task = NULL;
  struct ff_str previous = x->place;
  if (x->derived_limits.len) TRY(task_find(tx, x->execution_kind, &task));
  if (!task || !task->limit_by.len) return FF_OK;
  TRY(limit_by_remove(tx_arena(tx), x, e));
  TRY(limit_by_apply(tx, x, task->limit_by, true, e));
  /* As in a debounce, the end of a delay is what wakes the workers for the run's new limits. */
  if (x->eligibility_state == FF_eligibility_state_eligible_in_turn &&
      !text_equal(previous, x->place))
    delay_start(tx, x, tx_now(tx) + 1);
  return FF_OK;
}

/* Only the run's own retry passes the new input on, so its children must not be retried without it. */
static enum ff_rc mark_child_inputs_stale(struct tx *tx, const struct execution *x) {
  struct step_list steps;
  TRY(steps_load_all(tx, x, &steps));
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (!uuid_is_nil(s->child_id) && s->state != FF_step_state_done)
      tx_edit_step(tx, s)->has_stale_input = 1;
  }
  return FF_OK;
}

static enum ff_rc change_input(struct tx *tx, struct execution *x, const struct ff_edit_run_args *a,
                               struct ff_error *e) {
  struct ff_bytes previous = {0};
  TRY(check_input_can_change(tx, x, e));
  TRY(view_payload(tx, x, &previous));
  if (is_encrypted(previous) && !is_encrypted(a->input_payload))
    return error_field(e, FF_CODE_invalid_input, "input_payload",
                       "the run's input is encrypted; edit it with an SDK that has the key");
  if (text_present(a->previous_input) && !is_same_input(previous, a->previous_input) &&
      !is_same_input(previous, text_of(a->input_payload.ptr, a->input_payload.len)))
    return error_set(e, FF_CODE_state_changed,
                     "the run's input has been edited since you loaded it");
  TRY(task_check_input(tx, x->execution_kind, a->definition, a->input_payload, e));
  TRY(task_remember_submitter(tx, x, e));
  TRY(execution_replace_input(tx, x, a->input_payload));
  x->payload_encoding = a->payload_encoding;
  x->definition = a->definition;
  if (x->total_attempt_count) x->phase_flags |= RUN_HAS_NEW_INPUT | RUN_WAS_EDITED;
  if (x->child_count) TRY(mark_child_inputs_stale(tx, x));
  return derive_limits_again(tx, x, e);
}

/* ---- the operation ---- */

static enum ff_rc edit_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_edit_run_args *a = args;
  const struct execution *read = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &read, e));
  if (!a->input_payload.ptr && !changes_start(a))
    return error_field(e, FF_CODE_invalid_input, "input_payload",
                       "nothing to change; give an input, a start time or a delay");
  if (task_is_failure_handler(read->execution_kind))
    return reject_state(e, "a failure handler cannot be edited");
  struct execution *x = tx_edit_execution(tx, read);
  TRY(grant_drop(tx, x));
  execution_move_dates(tx, x);
  if (changes_start(a)) TRY(change_start(tx, x, a, e));
  if (a->input_payload.ptr) TRY(change_input(tx, x, a, e));
  execution_touch(tx, x);
  ((struct ff_edit_run_result *)result)->outcome = FF_outcome_updated;
  return FF_OK;
}

const struct op_code op_code_edit_run = {sizeof(struct exec_id), prepare,
                                         declare_prepared_execution, edit_run};
