/*
 * The commands about the attempts of a step: acquire, start_step, save_step, fail_step and settle.
 */
#include "base/json/json_scan.h"
#include "op/child/after_failure.h"
#include "op/command/command.h"
#include "op/hooks.h"
#include "op/limit/step_slots.h"
#include "op/values/place.h"
#include "op/step/phase.h"
#include "op/step/running.h"
#include "op/step/step_log.h"
#include "op/step/undo.h"
#include "op/stream/run_stream.h"

enum { BACKOFF_MAX_BYTES = 4096, UNTIMED_BACKOFF_MAX_MS = 30000 };
enum { UNDO_RETRIES = 30, UNDO_BACKOFF_MAX_MS = 15 * 60000 };

static enum ff_rc check_input(struct command_check *k, struct ff_bytes given) {
  struct ff_str input = text_of(given.ptr, given.len), value;
  if (input.len > FF_STEP_INPUT_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "input", "must be at most %d bytes, got %zu",
                       FF_STEP_INPUT_MAX, input.len);
  if (!input.len || json_scan_all(input, &value, NULL)) return FF_OK;
  return error_field(k->e, FF_CODE_invalid_input, "input", "must be JSON");
}

/* Only the first attempt's input is recorded, which also makes a repeated command harmless. */
static void record_input(struct command_call *c, struct ff_bytes input) {
  const struct step *stored = c->step.stored;
  if (!input.len || (stored && (stored->tries || stored->saved))) return;
  struct step key = step_key_of(c->x, c->args->name, c->args->key);
  step_log_input(c->tx, c->x, &key, input);
}

/* ---- acquire ---- */

static enum ff_rc acquire_check(struct command_check *k) {
  const struct command *a = k->args;
  TRY(step_check_name(a->name, a->key, k->e));
  if (!a->acquire.limits.count)
    return error_field(k->e, FF_CODE_invalid_input, "limits", "must name at least one limit");
  return place_make(a->acquire.limits, (struct ff_str){NULL, 0}, k->arena, &k->prep->place, k->e);
}

static enum ff_rc acquire_run(struct command_call *c) {
  const struct command *a = c->args;
  TRY(command_begin_step(c, a->name, FF_step_kind_step));
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  struct step *s = c->step.step;
  /* An attempt that has already failed is a repeated command, and must not take the next attempt's slots. */
  if (s && a->acquire.attempt >= s->tries) {
    enum ff_history_state state = step_history_state(c->tx, c->x, s);
    c->result->acquired = step_holds_slots(c->x, s);
    if (!c->result->acquired && state != FF_history_state_retrying)
      TRY(step_slots_acquire(c->tx, c->x, s, c->prep->place, &c->result->acquired));
  }
  return command_report_step(c, a->name);
}

const struct command_code command_acquire = {acquire_check, acquire_run};

/* ---- start_step ---- */

static enum ff_rc start_check(struct command_check *k) {
  TRY(undo_check_names(k->args->start_step.undoes, k->e));
  return step_check_name(k->args->name, k->args->key, k->e);
}

static enum ff_rc fail_interrupted(struct command_call *c, struct step *s) {
  TRY(step_slots_release(c->tx, c->x, s));
  s->max_attempts = ++s->tries;
  s->category = TEXT_LIT(STEP_INTERRUPTED);
  s->reason = TEXT_LIT(
      "the step was interrupted and runs at most once, so it was not repeated; "
      "check whether its effect happened before you retry the run");
  s->details = (struct ff_str){NULL, 0};
  step_end(c->tx, c->x, s, FF_step_state_failed);
  return run_stream_step_finished(c->tx, c->x, s);
}

/* A run that never started has had no effect, so the undo completes without a call. */
static enum ff_rc skip_undo(struct command_call *c) {
  const struct command *a = c->args;
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  TRY(step_call_save(&c->step, (struct ff_bytes){0}, (struct ff_str){0}));
  return command_report_step(c, a->name);
}

/* The result has no step if the handler has to read the failed run again. */
static enum ff_rc start_undo(struct command_call *c) {
  const struct command *a = c->args;
  const struct execution *failed = NULL;
  bool is_ready = true;
  TRY(command_begin_step(c, a->name, FF_step_kind_step));
  if (c->step.stored && c->step.stored->saved) return command_report_step(c, a->name);
  /* A step that undoes nothing can still be called after the run has been retried or deleted. */
  bool needs_run = !undo_names_nothing(c->args->start_step.undoes);
  enum ff_rc found =
      after_failure_find_run(c->tx, c->x, "undoes", &failed, needs_run ? c->e : NULL);
  if (needs_run || found == FF_MISS) TRY(found);
  if (needs_run && !failed->total_attempt_count) return skip_undo(c);
  TRY(undo_is_ready(c->tx, tx_edit_execution(c->tx, c->x), failed, c->args->start_step.undoes,
                    a->key, a->start_step.after, &is_ready));
  if (!is_ready) return FF_OK;
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  step_track(c->x, c->step.step);
  if (found == FF_OK)
    TRY(undo_start(c->tx, failed, c->step.step, c->args->start_step.undoes, c->e));
  c->result->started = true;
  return command_report_step(c, a->name);
}

static enum ff_rc start_run(struct command_call *c) {
  const struct command *a = c->args;
  if (c->args->start_step.undoes.count) return start_undo(c);
  TRY(command_begin_step(c, a->name, FF_step_kind_step));
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  struct step *s = c->step.step;
  if (s && s->started_epoch && s->started_epoch != c->x->current_lease_epoch) {
    TRY(fail_interrupted(c, s));
  } else if (s) {
    step_call_mark_started(&c->step);
    c->result->started = true;
  }
  return command_report_step(c, a->name);
}

const struct command_code command_start_step = {start_check, start_run};

/* ---- save_step ---- */

static enum ff_rc save_check(struct command_check *k) {
  const struct command *a = k->args;
  struct ff_save_step_args *save = ARENA_NEW(k->arena, struct ff_save_step_args);
  *save = (struct ff_save_step_args){.handle = a->handle,
                                     .name = a->name,
                                     .key = a->key,
                                     .result = a->save_step.value,
                                     .took_ms = a->save_step.took_ms};
  TRY(command_value_encoding(k, a->save_step.value_types, "value_types", &save->result_encoding));
  TRY(check_input(k, a->save_step.input));
  if (a->save_step.is_clock && (a->save_step.value.len || k->args->save_step.late))
    return error_field(k->e, FF_CODE_invalid_input, "clock",
                       "cannot be combined with value or late");
  if (k->args->save_step.late) TRY(run_stream_check_values(a->save_step.values, k->e));
  return command_delegate(k, OP_save_step, save);
}

static enum ff_rc report_save(struct command_call *c, bool saved) {
  struct ff_step_name step = {c->args->name, c->args->key};
  if (saved) TRY(run_stream_expect_step_events(c->tx, c->x, step, c->args->save_step.emitted));
  TRY(command_report_step(c, c->args->name));
  if (c->args->save_step.is_clock) return FF_OK; /* the worker doesn't know the value yet */
  c->result->saved = saved;
  if (saved) c->result->step.value = (struct ff_bytes){NULL, 0};
  return FF_OK;
}

/* step_call_save for a lost lease. */
static enum ff_rc step_call_save_late(struct step_call *c, struct ff_bytes result,
                                      struct ff_str encoding) {
  /* A newer attempt is still using the slots that it holds. They are returned when its lease ends. */
  if (!step_holds_slots(c->x, c->step)) TRY(step_slots_release(c->tx, c->x, c->step));
  TRY(step_call_save(c, result, encoding));
  /* The worker that holds the run now learns of the step as it does of a wait. */
  c->step->saved_late = 1;
  c->x->last_wait_seq = c->step->saved;
  execution_wake_for_step(c->tx, c->x);
  return FF_OK;
}

/* Sets *accepted if the lease is lost, and may still save this step. */
static enum ff_rc save_late(struct command_call *c, const struct ff_save_step_args *save,
                            bool *accepted) {
  c->step = (struct step_call){.tx = c->tx, .handle = &c->prep->handle};
  TRY(step_call_allow_lost_lease(&c->step, c->e));
  if (!c->step.lease_lost) return FF_OK;
  TRY(step_call_read(&c->step, save->name, save->key, c->e));
  *accepted = !c->step.stored || c->step.stored->state == FF_step_state_trying;
  if (!*accepted) return FF_OK;
  c->x = tx_edit_execution(c->tx, c->step.read);
  record_input(c, c->args->save_step.input);
  step_call_write(&c->step, save->name, save->key, command_started_after(c), save->took_ms);
  TRY(run_stream_replace_step_events(c->tx, c->x, c->step.step, c->args->save_step.values));
  TRY(step_call_save_late(&c->step, save->result, save->result_encoding));
  return report_save(c, c->step.step->state == FF_step_state_done);
}

static enum ff_rc save_run(struct command_call *c) {
  struct ff_save_step_args save = *(const struct ff_save_step_args *)c->prep->delegate_args;
  struct ff_save_step_result saved = {0};
  bool is_late = false;
  if (c->args->save_step.late) TRY(save_late(c, &save, &is_late));
  if (is_late) return FF_OK;
  TRY(command_begin_step(c, save.name, FF_step_kind_step));
  record_input(c, c->args->save_step.input);
  const struct step *stored = c->step.stored;
  if (c->args->save_step.late && c->args->save_step.values.count) {
    struct ff_emit_events_args events = {.name = save.name,
                                         .key = save.key,
                                         .attempt = stored ? stored->tries : 0,
                                         .values = c->args->save_step.values};
    TRY(run_stream_complete_step_events(c->tx, c->x, &events, c->e));
  }
  if (c->args->save_step.is_clock) {
    struct ff_str time =
        arena_printf(tx_arena(c->tx), "%lld", (long long)tx_clock(c->tx, tx_now(c->tx)));
    save.result = (struct ff_bytes){time.ptr, time.len};
  }
  save.behind = command_started_after(c);
  if (stored && !stored->saved) TRY(step_slots_release(c->tx, c->x, tx_edit_step(c->tx, stored)));
  TRY(command_run_delegate(c, &save, &saved));
  return report_save(c, saved.outcome == FF_outcome_created);
}

const struct command_code command_save_step = {save_check, save_run};

/* ---- fail_step ---- */

static enum ff_rc fail_check(struct command_check *k) {
  const struct command *a = k->args;
  struct retry_policy *retry = ARENA_NEW(k->arena, struct retry_policy);
  struct ff_str json = TEXT_LIT("{\"max_retries\":0}");
  bool counts;
  TRY(step_check_name(a->name, a->key, k->e));
  TRY(command_check_failure(k, &a->fail_step.error));
  TRY(check_input(k, a->fail_step.input));
  TRY(text_check(a->fail_step.backoff, "backoff", BACKOFF_MAX_BYTES, k->e));
  if (text_nonempty(a->fail_step.backoff))
    json = arena_printf(k->arena, "{\"backoff\":" TEXT_FMT "}", TEXT_ARG(a->fail_step.backoff));
  k->prep->retry = retry;
  TRY(command_value_encoding(k, (struct ff_str){0}, "value", &k->prep->encoding));
  return retry_policy_parse_strictly(json, k->arena, retry, &counts, k->e);
}

/* An undo that gives up leaves an effect standing, so it outlasts an outage of several hours. */
static void extend_for_undo(const struct retry_policy *defaults, struct retry_policy *policy) {
  uint32_t retries = policy->present ? policy->max_retries : 0;
  if (!policy->present || !policy->names_backoff) {
    *policy = *defaults;
    policy->max_delay_ms = UNDO_BACKOFF_MAX_MS;
  }
  policy->max_retries = retries > UNDO_RETRIES ? retries : UNDO_RETRIES;
}

/* The run's retry policy, with what the command overrides. */
static enum ff_rc choose_policy(struct command_call *c, const struct step *s,
                                struct retry_policy *out) {
  const struct fail_step_command *a = &c->args->fail_step;
  struct retry_policy of_run;
  TRY(execution_retry_policy(c->tx, c->x, &of_run, c->e));
  if (s->undoes.len && !a->has_retries) extend_for_undo(c->prep->retry, &of_run);
  *out = of_run.present && !text_nonempty(a->backoff) ? of_run : *c->prep->retry;
  out->max_retries = a->has_retries ? a->retries : of_run.present ? of_run.max_retries : 0;
  out->retryable_categories = of_run.retryable_categories;
  out->retryable_category_count = a->has_retries ? 0 : of_run.retryable_category_count;
  return FF_OK;
}

static enum ff_rc record_failure(struct command_call *c, struct step *s) {
  const struct fail_step_command *a = &c->args->fail_step;
  struct retry_policy retry;
  bool rate_limited;
  enum ff_rc worst = choose_policy(c, s, &retry);
  tx_note(step_retry_is_rate_limited(c->tx, c->x, &rate_limited), &worst);
  tx_note(step_slots_release(c->tx, c->x, s), &worst);
  TRY(worst);
  uint32_t retried = s->tries++;
  s->started_epoch = 0;
  s->reason = a->error.message;
  s->category = a->error.type;
  s->details = a->error.details;
  s->max_attempts = retry_max_attempts(&retry);
  if (a->final || !retry_decide(&retry, FF_failure_class_transient, a->error.type, retried)) {
    step_call_fail(&c->step, a->value, c->prep->encoding);
    return run_stream_step_finished(c->tx, c->x, s);
  }
  tx_count(c->tx, METRIC_step_outcome, c->x->lane_id, METRIC_step_retry, 1);
  step_log_failure(c->tx, c->x, s, a->took_ms);
  uint64_t delay_ms = a->has_retry_after_ms ? a->retry_after_ms
                                            : (uint64_t)retry_backoff_ms(c->tx, &retry, retried);
  s->needs_start = rate_limited; /* KS-14: only a claim that counts as a start makes it ready */
  s->next_try_at = command_time_after(c->tx, delay_ms);
  if (c->args->cleanup && c->x->attempt_timeout_at) { /* the worker waits for this retry */
    int64_t untimed_ms =
        delay_ms < UNTIMED_BACKOFF_MAX_MS ? (int64_t)delay_ms : UNTIMED_BACKOFF_MAX_MS;
    c->x->attempt_timeout_at = add_saturating(c->x->attempt_timeout_at, untimed_ms);
  }
  if (delay_ms) step_track(c->x, s);
  else step_make_ready(c->x, s);
  return FF_OK;
}

static enum ff_rc fail_run(struct command_call *c) {
  const struct command *a = c->args;
  TRY(command_begin_step(c, a->name, FF_step_kind_step));
  record_input(c, c->args->fail_step.input);
  step_call_write(&c->step, a->name, a->key, command_started_after(c), a->fail_step.took_ms);
  struct step *s = c->step.step;
  if (s && a->fail_step.attempt >= s->tries) {
    s->tries = a->fail_step.attempt < UINT32_MAX ? a->fail_step.attempt : a->fail_step.attempt - 1;
    TRY(record_failure(c, s));
  }
  return command_report_step(c, a->name);
}

const struct command_code command_fail_step = {fail_check, fail_run};

/* ---- settle ---- */

/* Warns in the first report after the threshold. The handler's start time shows when the previous report was.
 * The wait is often intended, so the warning is not stored. */
static enum ff_rc warn_of_delayed_handler(struct command_call *c, const struct execution *x,
                                          int64_t until) {
  enum { THRESHOLD_MS = 5000 };
  const struct execution *handler = NULL;
  int64_t waited_ms = tx_now(c->tx) - x->completed_at;
  if (!until || !c->args->running.count || waited_ms < THRESHOLD_MS) return FF_OK;
  TRY(after_failure_find(c->tx, x, &handler));
  if (!after_failure_is_delayed(handler)) return FF_OK;
  if (waited_ms - (until - handler->delay_until) >= THRESHOLD_MS) return FF_OK;
  const struct ff_running_step *running = c->args->running.items;
  struct step step = step_key_of(x, running->name, running->key);
  warning_append(tx_arena(c->tx), x, WARNING_handler_delayed, &step, &c->result->warnings);
  return FF_OK;
}

static enum ff_rc settle_run(struct command_call *c) {
  const struct handle_body *lease = &c->prep->handle;
  const struct execution *x = NULL;
  TRY(execution_load(c->tx, lease->execution, &x, c->e));
  bool is_earlier = lease->lease_epoch < x->current_lease_epoch;
  if (!is_earlier && !uuid_equal(x->lease_id, lease->lease_id)) return FF_OK;
  int64_t until = c->args->settle.final ? 0 : command_time_after(c->tx, lease->lease_ttl_ms);
  if (!is_earlier) TRY(warn_of_delayed_handler(c, x, until));
  if (!is_earlier && until) TRY(after_failure_awaits_steps(c->tx, x, &c->result->awaited));
  return after_failure_settle(c->tx, x, lease->lease_epoch, until);
}

const struct command_code command_settle = {NULL, settle_run};
