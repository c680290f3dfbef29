/*
 * The commands that open and close waits: wait, start_child and withdraw.
 */
#include "op/child/child.h"
#include "op/child/child_cancel.h"
#include "op/child/reopen_child.h"
#include "op/command/command.h"
#include "op/command/mailbox.h"
#include "op/execution/status.h"
#include "op/hooks.h"
#include "op/limit/step_slots.h"
#include "op/values/place.h"
#include "op/retry/child_resume.h"
#include "op/stream/run_stream.h"
#include "op/task/hold.h"

enum { DIGEST_MAX_BYTES = 80, STAY_MIN_GROUP_SIZE = 200 };

/* ---- wait ---- */

struct step *command_begin_wait(struct command_call *c, struct ff_str signal,
                                struct wait_duration duration) {
  const struct command *a = c->args;
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  struct step *wait = c->step.step;
  wait->state = FF_step_state_waiting;
  wait->signal = signal;
  wait->asked_at = tx_now(c->tx);
  if (duration.is_set)
    wait->due_at = command_time_after(c->tx, duration.ms > 0 ? (uint64_t)duration.ms : 0);
  return wait;
}

static enum ff_rc wait_check(struct command_check *k) {
  const struct wait_command *a = &k->args->wait;
  if (a->approvers.count && !a->signal.len)
    return error_field(k->e, FF_CODE_invalid_input, "approvers", "needs a signal and a question");
  if (command_is_receive(a)) return command_receive.check(k);
  if (text_present(a->event) || text_present(a->subject)) return command_listen.check(k);
  struct ff_await_step_args *wait = ARENA_NEW(k->arena, struct ff_await_step_args);
  if (a->duration.is_set && a->until)
    return error_field(k->e, FF_CODE_invalid_input, "until", "cannot be combined with duration_ms");
  /* A sleep without either field has a duration of 0. wait_run replaces the 1 with the current time. */
  bool sleeps_0 = !text_nonempty(a->signal) && !a->until && !a->duration.is_set;
  bool is_over = sleeps_0 || a->until < 0 || (a->duration.is_set && a->duration.ms <= 0);
  *wait = (struct ff_await_step_args){
      .handle = k->args->handle,
      .name = k->args->name,
      .key = k->args->key,
      .signal = a->signal,
      .question = a->question,
      .approvers = a->approvers,
      .wait_ms = a->duration.is_set && !is_over ? (uint64_t)a->duration.ms : 0,
      .until = is_over ? 1 : a->until};
  k->prep->delegate_args = wait;
  return step_check_wait(k->config, wait, &k->prep->handle, k->e);
}

static enum ff_rc wait_run(struct command_call *c) {
  if (command_is_receive(&c->args->wait)) return command_receive.run(c);
  if (text_present(c->args->wait.event)) return command_listen.run(c);
  struct ff_await_step_args wait = *(const struct ff_await_step_args *)c->prep->delegate_args;
  bool sleeps = !text_nonempty(wait.signal);
  TRY(command_begin_step(c, wait.name, sleeps ? FF_step_kind_sleep : FF_step_kind_signal));
  if (wait.until && wait.until < tx_now(c->tx)) wait.until = tx_now(c->tx);
  wait.behind = command_started_after(c);
  /* An existing wait is tracked, so its timer and its signal reach it without this command. */
  if (!c->step.stored) TRY(step_open_wait(&c->step, &wait));
  return command_report_step(c, wait.name);
}

const struct command_code command_wait = {wait_check, wait_run};

/* ---- start_child ---- */

static enum ff_rc check_comparison(struct ff_str word, struct ff_error *e) {
  TRY(text_check(word, "compare_input", DIGEST_MAX_BYTES, e));
  if (!word.len || text_equal_c(word, "ask") || text_equal_c(word, "same") ||
      text_equal_c(word, "different"))
    return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "compare_input",
                     "must be ask, same or different, got \"" TEXT_FMT "\"", TEXT_ARG(word));
}

static enum ff_rc child_check(struct command_check *k) {
  const struct start_child_command *a = &k->args->start_child;
  struct ff_start_child_args *start = ARENA_NEW(k->arena, struct ff_start_child_args);
  bool names_queue = !k->args->protocol && a->queue.len; /* a C handler may serve every task */
  if (!text_nonempty(a->task) && !names_queue)
    return error_field(k->e, FF_CODE_invalid_input, "task", "must not be empty");
  TRY(text_check(a->inputs_digest, "inputs_digest", DIGEST_MAX_BYTES, k->e));
  TRY(check_comparison(a->compare_input, k->e));
  *start = (struct ff_start_child_args){.size = sizeof *start,
                                        .handle = k->args->handle,
                                        .name = k->args->name,
                                        .key = k->args->key,
                                        .lane_id = a->queue,
                                        .execution_kind = a->task,
                                        .input_payload = a->input,
                                        .priority = a->priority,
                                        .tags = a->tags,
                                        .policy = a->policy,
                                        .detached = a->detached,
                                        .limits = a->limits,
                                        .extra_limits = a->extra_limits,
                                        .share = a->share,
                                        .definition = a->definition,
                                        .trace = a->trace,
                                        .inherit = true};
  TRY(command_value_encoding(k, a->input_types, "input_types", &start->payload_encoding));
  return command_delegate(k, OP_start_child, start);
}

static enum ff_rc store_digest(struct command_call *c) {
  struct step key = step_key_of(c->x, c->args->name, c->args->key);
  const struct step *s = NULL;
  TRY(tx_get_step(c->tx, &key, &s));
  tx_edit_step(c->tx, s)->inputs_digest = c->args->start_child.inputs_digest;
  return FF_OK;
}

/* Replaying the parent of a large group for each child is quadratic, so the parent may keep its lease instead. That
 * must not use up its timeout or its allowance of worker crashes, hold capacity that others need, or defeat a pause. */
static enum ff_rc decide_stay(struct command_call *c) {
  const struct execution *x = c->x;
  bool is_paused = false;
  bool holds_capacity =
      place_limits(x->place, tx_arena(c->tx)).count || !uuid_is_nil(x->quota_policy_id);
  bool must_avoid_crash = x->lease_reclaim_count || x->policy_max_reclaim_count >= 0;
  if (x->attempt_timeout_at || holds_capacity || must_avoid_crash) return FF_OK;
  TRY(run_is_paused(c->tx, x, &is_paused));
  c->result->stay = !is_paused && !x->paused_at;
  return FF_OK;
}

static enum ff_rc child_run(struct command_call *c) {
  struct ff_start_child_args start = *(const struct ff_start_child_args *)c->prep->delegate_args;
  struct ff_start_child_result started = {0};
  TRY(command_begin_step(c, start.name, FF_step_kind_child));
  start.behind = command_started_after(c);
  struct ff_str comparison = c->args->start_child.compare_input;
  struct ff_bytes earlier = {0};
  if (!c->step.stored && comparison.len)
    TRY(child_find_incomparable_input(c->tx, c->x, &start, &earlier));
  if (earlier.ptr && text_equal_c(comparison, "ask")) {
    c->result->stored_input = earlier;
    return FF_OK;
  }
  if (earlier.ptr && text_equal_c(comparison, "same")) start.input_payload = earlier;
  if (!c->step.stored) TRY(command_run_delegate(c, &start, &started));
  bool reopens = c->args->start_child.reopens && !c->step.stored;
  if (reopens) TRY(child_allow_reopening(c->tx, c->x, start.name, start.key));
  if (c->args->start_child.inputs_digest.len && !c->step.stored) TRY(store_digest(c));
  if (c->args->start_child.group_size >= STAY_MIN_GROUP_SIZE) TRY(decide_stay(c));
  return command_report_step(c, start.name);
}

const struct command_code command_start_child = {child_check, child_run};

/* ---- withdraw ---- */

static enum ff_rc withdraw_check(struct command_check *k) {
  return step_check_name(k->args->name, k->args->key, k->e);
}

enum ff_rc command_withdraw_step(struct command_call *c, struct step *s) {
  TRY(step_slots_release(c->tx, c->x, s));
  step_end(c->tx, c->x, s, FF_step_state_withdrawn);
  TRY(step_note_lapse(c->tx, c->x, s));
  return run_stream_step_finished(c->tx, c->x, s);
}

static enum ff_rc withdraw_open(struct command_call *c, struct step *s) {
  const struct execution *child = NULL;
  struct children children = {&child, 0};
  /* The task function is unwinding from a graceful cancellation, so the child gets to clean up too. */
  if (child_is_open(s) && text_nonempty(c->x->cancel_asked)) return child_ask(c->tx, c->x, s);
  TRY(children_add(c->tx, s, &children));
  TRY(command_withdraw_step(c, s));
  return children_cancel(c->tx, children, TEXT_LIT("the parent run stopped waiting for it"));
}

static enum ff_rc withdraw_run(struct command_call *c) {
  const struct command *a = c->args;
  TRY(command_begin_step(c, a->name, FF_step_kind_COUNT));
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  if (c->step.step) {
    TRY(withdraw_open(c, c->step.step));
  } else if (step_has_signal(c->step.stored)) {
    struct step *s = tx_edit_step(c->tx, c->step.stored);
    s->state = FF_step_state_withdrawn;
    TRY(mailbox_put_back(c->tx, c->x, s));
  }
  /* A C handler without a definition receives a cancellation request this way, instead of with deliver_cancel. */
  const struct step *s = c->step.step ? c->step.step : c->step.stored;
  TRY(tx_get_step(c->tx, s, &s));
  bool is_wait = step_kind_of(s) == FF_step_kind_sleep || step_kind_of(s) == FF_step_kind_signal;
  if (!a->protocol && c->x->cancel_asked.len && is_wait && s->state == FF_step_state_withdrawn)
    tx_edit_step(c->tx, s)->category = TEXT_LIT(WAIT_INTERRUPTED);
  return command_report_step(c, a->name);
}

const struct command_code command_withdraw = {withdraw_check, withdraw_run};
