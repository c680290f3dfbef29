/*
 * The commands that end an invocation other than by suspending: finish, continue_as_new, release and reject.
 */
#include "base/json/omission.h"
#include "op/child/after_failure.h"
#include "op/child/child_cancel.h"
#include "op/command/command.h"
#include "op/command/mailbox.h"
#include "op/execution/settle.h"
#include "op/message/requests.h"
#include "op/reclaim/reclaim.h"
#include "op/retry/replay_steps.h"
#include "op/step/blocked_undo.h"
#include "op/step/race_warnings.h"
#include "op/step/recorded_calls.h"
#include "op/step/step_log.h"
#include "op/stream/run_stream.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/values/value_types.h"

enum { MESSAGE_MAX_BYTES = 65536, KEY_ID_MAX_BYTES = 32, UNREGISTERED_DELAY_MS = 10000 };
enum { CLEANUP_BACKOFF_MAX_MS = 60000 };

/* ---- finish ---- */

static bool is_failure(const struct finish_command *a) {
  return a->has_error || text_present(a->error.type) || text_present(a->error.message) ||
         text_present(a->error.details);
}

static enum ff_rc delegate_failure(struct command_check *k, struct ff_str type,
                                   struct ff_str message, bool final) {
  struct ff_fail_args *fail = ARENA_NEW(k->arena, struct ff_fail_args);
  fail->handle = k->args->handle;
  fail->reason = message;
  fail->detail = type;
  fail->failure_class = final ? FF_failure_class_permanent : FF_failure_class_transient;
  if (!final && text_equal_c(type, "timeout")) fail->failure_class = FF_failure_class_timeout;
  return command_delegate(k, OP_fail, fail);
}

static enum ff_rc finish_check(struct command_check *k) {
  const struct finish_command *a = &k->args->finish;
  if ((a->value.ptr != NULL) + is_failure(a) + text_present(a->cancelled) > 1)
    return error_field(k->e, FF_CODE_invalid_input, "value",
                       "set only one of value, error and cancelled");
  if (a->unused.count > FF_STEPS_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "unused", "must list at most %d steps, got %zu",
                       FF_STEPS_MAX, a->unused.count);
  for (size_t i = 0; i < a->unused.count; i++) {
    TRY(text_check(a->unused.items[i].name, "unused", FF_STEP_NAME_MAX, k->e));
    TRY(text_check(a->unused.items[i].key, "unused", FF_STEP_KEY_MAX, k->e));
  }
  if (is_failure(a)) {
    TRY(command_check_failure(k, &a->error));
    TRY(command_check_reopened(k, a->open));
    TRY(command_check_compensations(k));
    TRY(text_check(k->args->name, "name", FF_STEP_NAME_MAX, k->e));
    TRY(text_check(k->args->key, "key", FF_STEP_KEY_MAX, k->e));
    TRY(text_check(a->unusable.name, "unusable", FF_STEP_NAME_MAX, k->e));
    TRY(text_check(a->unusable.key, "unusable", FF_STEP_KEY_MAX, k->e));
    return delegate_failure(k, a->error.type, a->error.message, a->final);
  }
  if (text_present(a->cancelled)) {
    struct ff_cancel_args *cancel = ARENA_NEW(k->arena, struct ff_cancel_args);
    *cancel = (struct ff_cancel_args){.handle = k->args->handle, .reason = a->cancelled};
    return command_delegate(k, OP_cancel, cancel);
  }
  struct ff_complete_args *complete = arena_alloc(k->arena, sizeof *complete);
  complete->handle = k->args->handle;
  complete->result_payload = a->value;
  complete->result_encoding = (struct ff_str){NULL, 0};
  if (a->value.ptr)
    TRY(command_value_encoding(k, a->value_types, "value_types", &complete->result_encoding));
  return command_delegate(k, OP_complete, complete);
}

/* A failed attempt may end before it reaches steps that the task still has, so it marks none. */
static enum ff_rc mark_unused(struct command_call *c, const struct execution *x) {
  const struct step *effect = NULL, *cleanup = NULL;
  enum ff_rc worst = FF_OK;
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal) return FF_OK;
  for (size_t i = 0; i < c->args->finish.unused.count; i++) {
    const struct ff_step_name *unused = &c->args->finish.unused.items[i];
    struct step key = step_key_of(x, unused->name, unused->key);
    const struct step *s = NULL;
    if (unused->name.len) tx_note(tx_get_step(c->tx, &key, &s), &worst);
    if (!s) continue;
    if (!is_failure(&c->args->finish)) tx_edit_step(c->tx, s)->unused_in = x->attempt_index + 1;
    if (s->is_cleanup) cleanup = s;
    else if (step_has_effect(s) && (!effect || s->saved < effect->saved)) effect = s;
  }
  if (x->terminal_outcome == FF_terminal_outcome_success)
    command_warn(c, x, WARNING_cleanup_not_reached, cleanup);
  if (x->terminal_outcome == FF_terminal_outcome_cancelled)
    command_warn(c, x, WARNING_steps_not_reached, effect);
  return worst;
}

/* A retry would fail on the same saved result, unless it calls the step again. */
static enum ff_rc clear_unusable(struct command_call *c, const struct execution *read) {
  struct step key = step_key_of(read, c->args->finish.unusable.name, c->args->finish.unusable.key);
  const struct step *s = NULL;
  struct step_list steps;
  TRY(steps_load_all(c->tx, read, &steps));
  TRY(tx_get_step(c->tx, &key, &s));
  if (!s || s->state != FF_step_state_done) return FF_OK;
  if (step_kind_of(s) != FF_step_kind_step && step_kind_of(s) != FF_step_kind_sleep) return FF_OK;
  for (uint32_t i = 0; i < steps.count; i++)
    if (step_started_after(steps.items[i], s) && !step_is_charge(steps.items[i]->name) &&
        !step_is_recorded_calls(steps.items[i]->name))
      return FF_OK;
  struct execution *x = tx_edit_execution(c->tx, read);
  x->history_revision++;
  step_log_superseded(c->tx, x, s);
  return step_delete(c->tx, x, s);
}

/* The worker has logged the omission, so the response doesn't repeat it. */
static void warn_of_incomplete_result(struct command_call *c, const struct execution *x) {
  struct ff_run_warnings added = {0};
  if (!c->args->finish.value.len || x->no_history ||
      !json_has_omission(c->args->finish.value, x->result_encoding))
    return;
  warning_append(tx_arena(c->tx), x, WARNING_result_incomplete, NULL, &added);
  warning_store(tx_arena(c->tx), tx_edit_execution(c->tx, x), added.items);
}

static enum ff_rc warn_of_failure(struct command_call *c, const struct execution *x) {
  struct step key = step_key_of(x, c->args->name, c->args->key);
  const struct step *wait = NULL;
  if (key.name.len && text_equal_c(c->args->finish.error.type, "DecryptionFailed"))
    TRY(tx_get_step(c->tx, &key, &wait));
  if (wait && step_has_signal(wait)) command_warn(c, x, WARNING_undecryptable_value, wait);
  return FF_OK;
}

/* A retry gets half of batch_size, to isolate a bad item. A requested delay does not suggest that there is one. */
static enum ff_rc keep_batch_size(struct command_call *c) {
  const struct execution *x = NULL;
  TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
  if (x->batch_size) tx_edit_execution(c->tx, x)->batch_size *= 2;
  return FF_OK;
}

/* A replay that fails before it reaches the saved part of its cleanup hasn't run the rest either. */
static enum ff_rc find_unfinished_cleanup(struct command_call *c, const struct execution *x,
                                          const struct run_phase *phase, bool *found) {
  enum ff_rc worst = FF_OK;
  *found = phase->has_open_follower;
  for (size_t i = 0; i < c->args->finish.unused.count && phase->has_followers && !*found; i++) {
    struct step key =
        step_key_of(x, c->args->finish.unused.items[i].name, c->args->finish.unused.items[i].key);
    const struct step *s = NULL;
    if (key.name.len) tx_note(tx_get_step(c->tx, &key, &s), &worst);
    *found = s && step_follows_delivery(phase, s);
  }
  return worst;
}

/* A run that was asked to cancel is retried only so that it can clean up. If the request arrived during this
 * invocation, the task function may have failed before it could receive it, and is invoked again at once. */
static enum ff_rc plan_cleanup_retry(struct command_call *c, const struct execution *x,
                                     const struct run_phase *phase, struct failure_extras *extras,
                                     bool *retries) {
  struct retry_policy retry;
  bool is_undelivered = phase->cancel == CANCEL_PHASE_ASKED;
  bool needs_cleanup = x->step_count > 0;
  uint64_t delay_ms = 0;
  if (!is_undelivered) TRY(find_unfinished_cleanup(c, x, phase, &needs_cleanup));
  *retries = is_undelivered && x->steps_saved && x->cancel_asked_epoch == x->current_lease_epoch;
  if (!*retries && needs_cleanup) {
    TRY(execution_retry_policy(c->tx, x, &retry, c->e));
    *retries = retry_decide(&retry, FF_failure_class_transient, c->args->finish.error.type,
                            x->retry_count);
    if (extras->has_retry_after_ms) delay_ms = extras->retry_after_ms;
    else if (*retries) delay_ms = (uint64_t)retry_backoff_ms(c->tx, &retry, x->retry_count);
  }
  extras->has_retry_after_ms = true;
  extras->retry_after_ms = delay_ms < CLEANUP_BACKOFF_MAX_MS ? delay_ms : CLEANUP_BACKOFF_MAX_MS;
  return FF_OK;
}

static enum ff_rc cancel_instead_of_retry(struct command_call *c, const struct execution *read) {
  const struct ff_failure *error = &c->args->finish.error;
  struct fence fence = fence_of_handle(&c->prep->handle);
  TRY(fence_check(c->tx, read, &fence, FENCE_FULL, c->e));
  struct execution *x = tx_edit_execution(c->tx, read);
  attempt_end(c->tx, x, FF_attempt_lifecycle_ended_cancelled, error->message, error->type);
  return execution_cancel(c->tx, x, x->cancel_asked, TEXT_LIT("worker"), FF_revoked_by_backend);
}

/* A worker reports an error about a second before the attempt times out, even if other steps are still running. Those
 * steps have until the timeout to return, so the retry must not repeat them any sooner. */
static int64_t time_left_for_steps(const struct command_call *c, const struct execution *x) {
  enum { REPORT_MARGIN_MS = 2000, LATE_SAVE_MS = 250 };
  int64_t left_ms = x->attempt_timeout_at - tx_now(c->tx);
  bool is_cut_short = c->args->running.count && left_ms > 0 && left_ms <= REPORT_MARGIN_MS;
  return is_cut_short ? left_ms + LATE_SAVE_MS : 0;
}

static enum ff_rc finish_with_error(struct command_call *c, const struct execution *x,
                                    bool is_first) {
  const struct finish_command *a = &c->args->finish;
  struct fence fence = fence_of_handle(&c->prep->handle);
  struct failure_extras extras = {a->error.details, a->has_retry_after_ms, a->retry_after_ms,
                                  c->args->name,    c->args->key,          0};
  struct ff_fail_result failed = {0};
  struct receipt_answer repeated;
  struct run_phase phase = {.cancel = CANCEL_PHASE_WORKING};
  struct ff_fail_args fail = *(const struct ff_fail_args *)c->prep->delegate_args;
  bool has_compensated = false;
  if (!a->final) TRY(run_phase_of(c->tx, x, &phase));
  if (phase.cancel != CANCEL_PHASE_WORKING && !phase.has_declined) {
    bool retries = true;
    if (receipt_match(x, &fence, FF_receipt_op_cancel, &repeated)) return FF_OK;
    if (is_first) TRY(plan_cleanup_retry(c, x, &phase, &extras, &retries));
    if (!retries) return cancel_instead_of_retry(c, x);
  }
  if (is_first && phase.cancel == CANCEL_PHASE_WORKING)
    TRY(command_find_compensation(c, x, &has_compensated));
  if (has_compensated) fail.failure_class = FF_failure_class_permanent;
  if (is_first && a->unusable.name.len) TRY(clear_unusable(c, x));
  extras.min_delay_ms = time_left_for_steps(c, x);
  TRY(execution_fail(c->tx, &fail, &c->prep->handle, extras, &failed, c->e));
  c->result->retry_at = failed.delay_until;
  return is_first && a->has_retry_after_ms && !a->final ? keep_batch_size(c) : FF_OK;
}

static enum ff_rc follow_up_finish(struct command_call *c) {
  const struct execution *x = NULL;
  TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal && text_nonempty(x->cancel_asked))
    children_begin_grace(c->tx, tx_edit_execution(c->tx, x));
  if (is_failure(&c->args->finish)) TRY(warn_of_failure(c, x));
  else warn_of_incomplete_result(c, x);
  /* A race warning can arise while no worker has the run, so the last worker logs it. */
  if (x->warnings.len && x->lifecycle_phase == FF_lifecycle_phase_terminal &&
      !c->result->warnings.count)
    c->result->warnings = race_stored_warning(tx_arena(c->tx), x);
  return mark_unused(c, x);
}

static enum ff_rc finish_run(struct command_call *c) {
  const struct finish_command *a = &c->args->finish;
  struct fence fence = fence_of_handle(&c->prep->handle);
  const struct execution *x = NULL;
  union {
    struct ff_complete_result completed;
    struct ff_cancel_result cancelled;
  } ignored;
  TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
  bool is_first = x->lifecycle_phase == FF_lifecycle_phase_active && fence_holds(x, &fence);
  /* A cancel overtook this command. The worker must learn that, because a handler waits for its `settle`. */
  if (x->terminal_outcome == FF_terminal_outcome_cancelled && x->lease_was_lost &&
      lease_settles_at(x, x->current_lease_epoch))
    return error_set(c->e, FF_CODE_execution_not_active, NULL);
  if (is_failure(a)) {
    TRY(finish_with_error(c, x, is_first));
    if (is_first) TRY(command_reopen_steps(c, a->open));
  } else {
    TRY(command_run_delegate(c, NULL, &ignored));
    if (is_first) TRY(run_stream_expect_task_events(c->tx, x, a->emitted));
    if (is_first && !text_present(a->cancelled)) TRY(run_stream_task_returned(c->tx, x));
  }
  return is_first ? follow_up_finish(c) : FF_OK;
}

const struct command_code command_finish = {finish_check, finish_run};

/* ---- continue_as_new ---- */

static enum ff_rc continue_check(struct command_check *k) {
  struct ff_begin_again_args *again = ARENA_NEW(k->arena, struct ff_begin_again_args);
  TRY(text_check(k->args->continue_as_new.definition, "definition", DEFINITION_MAX_BYTES, k->e));
  again->handle = k->args->handle;
  again->input_payload = k->args->continue_as_new.input;
  TRY(command_value_encoding(k, k->args->continue_as_new.input_types, "input_types",
                             &k->prep->encoding));
  TRY(encoding_check(k->prep->encoding, "input_types", k->e));
  return command_delegate(k, OP_begin_again, again);
}

static enum ff_rc continue_run(struct command_call *c) {
  struct ff_begin_again_result restarted = {0};
  const struct execution *read = NULL;
  bool may_restart = true;
  TRY(execution_load(c->tx, c->prep->handle.execution, &read, c->e));
  TRY(child_count_restart(c->tx, read, &may_restart));
  if (!may_restart) {
    TRY(command_begin(c));
    bool has_running_calls = lease_settles_at(c->x, c->x->current_lease_epoch) != 0;
    TRY(child_enforce_request(c->tx, c->x));
    if (has_running_calls) return FF_OK;
    return after_failure_settle(c->tx, c->x, c->x->current_lease_epoch, 0);
  }
  struct fence fence = fence_of_handle(&c->prep->handle);
  if (read->lifecycle_phase == FF_lifecycle_phase_active && fence_holds(read, &fence))
    TRY(run_stream_expect_task_events(c->tx, read, c->args->continue_as_new.emitted));
  const struct step *caught = NULL;
  if (read->cancel_asked.len) TRY(cancel_record_find(c->tx, read, &caught));
  TRY(command_run_delegate(c, NULL, &restarted));
  TRY(execution_load(c->tx, c->prep->handle.execution, &read, c->e));
  struct execution *x = tx_edit_execution(c->tx, read);
  x->payload_encoding = c->prep->encoding;
  task_resubmit(x, c->args->continue_as_new.definition);
  if (caught) command_warn(c, x, WARNING_cancellation_repeated, &(struct step){0});
  return FF_OK;
}

const struct command_code command_continue_as_new = {continue_check, continue_run};

/* ---- release ---- */

static void release(struct tx *tx, struct execution *x, uint64_t delay_ms) {
  execution_delay(tx, x, command_time_after(tx, delay_ms));
  if (!delay_ms) execution_wake(tx, x);
}

/* As when a worker's process exits, but for one run. */
static enum ff_rc reclaim_crashed(struct command_call *c, struct execution *x) {
  struct ff_auto_reclaim_result ignored = {0};
  lease_mark_revoked(c->tx, x, TEXT_LIT("the run's process exited"));
  x->has_own_process = 1;
  return op_code_auto_reclaim.run(c->tx, NULL, &c->prep->handle.execution, &ignored, c->e);
}

/* Unlike command_begin, this accepts a lease from any claim. */
static enum ff_rc release_run(struct command_call *c) {
  struct fence fence = fence_of_handle(&c->prep->handle);
  const struct execution *read = NULL;
  TRY(execution_load(c->tx, c->prep->handle.execution, &read, c->e));
  TRY(fence_check(c->tx, read, &fence, FENCE_FULL, c->e));
  if (c->args->release.crashed) return reclaim_crashed(c, tx_edit_execution(c->tx, read));
  uint64_t delay_ms = c->args->release.delay_ms;
  TRY(blocked_undo_back_off(c->tx, read, &delay_ms));
  release(c->tx, tx_edit_execution(c->tx, read), delay_ms);
  return FF_OK;
}

const struct command_code command_release = {NULL, release_run};

/* ---- reject ---- */

static enum ff_rc check_missing_key(struct ff_str id, struct ff_error *e) {
  TRY(text_check(id, "missing_key", KEY_ID_MAX_BYTES, e));
  for (size_t i = 0; i < id.len; i++)
    if ((unsigned char)id.ptr[i] <= ' ')
      return error_field(e, FF_CODE_invalid_input, "missing_key",
                         "must not contain spaces or control characters");
  return FF_OK;
}

static enum ff_rc reject_check(struct command_check *k) {
  const struct command *a = k->args;
  TRY(check_missing_key(a->reject.missing_key, k->e));
  TRY(text_check(a->reject.message, "message", MESSAGE_MAX_BYTES, k->e));
  if (text_nonempty(a->name) || text_nonempty(a->key)) TRY(step_check_name(a->name, a->key, k->e));
  return delegate_failure(k, TEXT_LIT("BadValue"), a->reject.message, true);
}

static enum ff_rc begin_reject(struct command_call *c) {
  const struct command *a = c->args;
  if (!text_nonempty(a->name)) return command_begin(c);
  TRY(command_begin_step(c, a->name, FF_step_kind_COUNT));
  if (c->step.stored && step_has_signal(c->step.stored)) return FF_OK;
  return error_field(c->e, FF_CODE_invalid_input, "name",
                     "\"" TEXT_FMT "\" is not a wait that has received a signal",
                     TEXT_ARG(a->name));
}

/* A wait cannot reopen once the task has replied to its request. */
static enum ff_rc can_reopen_wait(struct command_call *c, bool *can) {
  const struct inbound_request *open = NULL;
  TRY(request_taken_by(c->tx, c->step.stored, &open));
  *can = !c->step.stored->takes_request || open;
  return FF_OK;
}

static enum ff_rc defer_for_key(struct command_call *c) {
  bool marked = false;
  TRY(command_begin(c));
  TRY(hold_for_key(c->tx, c->x, c->args->reject.missing_key, &marked));
  c->result->action = FF_reject_action_deferred;
  release(c->tx, c->x, marked ? 0 : UNREGISTERED_DELAY_MS);
  return FF_OK;
}

static enum ff_rc reject_run(struct command_call *c) {
  const struct command *a = c->args;
  struct ff_fail_result failed = {0};
  bool is_signal = text_nonempty(a->name), deferred = false, reopens = false;
  if (text_nonempty(a->reject.missing_key)) return defer_for_key(c);
  TRY(begin_reject(c));
  if (is_signal) TRY(can_reopen_wait(c, &reopens));
  TRY(task_defer(c->tx, c->x, is_signal, &deferred));
  c->result->action = deferred  ? FF_reject_action_deferred
                      : reopens ? FF_reject_action_set_aside
                                : FF_reject_action_failed;
  if (c->result->action == FF_reject_action_failed) return command_run_delegate(c, NULL, &failed);
  if (!deferred) {
    TRY(command_warn_of_cleanup(c, c->x, WARNING_set_aside_after_cleanup, c->step.stored->saved));
    TRY(mailbox_set_aside(c->tx, c->x, tx_edit_step(c->tx, c->step.stored), a->reject.message));
  }
  release(c->tx, c->x, 0);
  return FF_OK;
}

const struct command_code command_reject = {reject_check, reject_run};
