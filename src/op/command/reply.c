/*
 * The commands with which a task serves requests: take_request and reply.
 */
#include "op/command/command.h"
#include "op/hooks.h"
#include "op/message/requests.h"

/* ---- take_request ---- */

static enum ff_rc take_check(struct command_check *k) {
  TRY(step_check_name(k->args->name, k->args->key, k->e));
  return message_check_name(k->args->take_request.request, "request", k->e);
}

static enum ff_rc open_wait(struct command_call *c) {
  const struct take_request_command *a = &c->args->take_request;
  struct step *wait = command_begin_wait(c, a->request, a->duration);
  wait->takes_request = true;
  TRY(request_take_unread(c->tx, c->x, wait));
  if (!wait->saved && a->duration.is_set && a->duration.ms <= 0)
    return step_time_is_over(c->tx, c->x, wait);
  step_track(c->x, wait);
  return FF_OK;
}

static enum ff_rc take_run(struct command_call *c) {
  TRY(command_begin_step(c, c->args->name, FF_step_kind_signal));
  if (!c->step.stored) TRY(open_wait(c));
  return command_report_step(c, c->args->name);
}

const struct command_code command_take_request = {take_check, take_run};

/* ---- reply ---- */

static enum ff_rc reply_check(struct command_check *k) {
  const struct command *a = k->args;
  TRY(step_check_name(a->name, a->key, k->e));
  TRY(message_check_name(a->reply.wait, "wait", k->e));
  TRY(command_check_failure(k, &a->reply.error));
  if (a->reply.value.ptr) TRY(message_check_json(a->reply.value, k->e));
  return command_value_encoding(k, a->reply.value_types, "value_types", &k->prep->encoding);
}

/* A rejection completes the step too, because a failed step would be repeated by a retry. */
static enum ff_rc save_reply(struct command_call *c, const struct step *wait) {
  const struct reply_command *a = &c->args->reply;
  bool rejects = a->has_error || text_present(a->error.message);
  struct request_answer answer = {
      .outcome = FF_outcome_ok, .value = a->value, .encoding = c->prep->encoding};
  struct ff_str shown = text_of(a->value.ptr, a->value.len);
  if (rejects) {
    struct ff_str reason = a->error.message.len ? a->error.message : TEXT_LIT("no reason given");
    answer = (struct request_answer){.outcome = FF_outcome_rejected, .reason = reason};
    shown = arena_printf(tx_arena(c->tx), "Rejected: " TEXT_FMT, TEXT_ARG(reason));
  }
  TRY(step_call_save(&c->step, (struct ff_bytes){shown.ptr, shown.len},
                     rejects ? TEXT_LIT("text") : answer.encoding));
  if (c->step.step->state != FF_step_state_done) return FF_OK; /* the run's steps are full */
  return request_answer(c->tx, c->x, wait, answer);
}

static enum ff_rc reply_run(struct command_call *c) {
  const struct command *a = c->args;
  const struct step *wait = NULL;
  enum ff_rc worst = command_begin_step(c, a->name, FF_step_kind_step);
  if (!c->x) return worst;
  struct step key = step_key_of(c->x, a->reply.wait, a->key);
  tx_note(tx_get_step(c->tx, &key, &wait), &worst);
  TRY(worst);
  if (!wait || !wait->request_key.len)
    return error_field(c->e, FF_CODE_invalid_input, "wait",
                       "\"" TEXT_FMT "\" is not a wait that has taken a request",
                       TEXT_ARG(a->reply.wait));
  step_call_write(&c->step, a->name, a->key, command_started_after(c), 0);
  if (c->step.step) TRY(save_reply(c, wait));
  return command_report_step(c, a->name);
}

const struct command_code command_reply = {reply_check, reply_run};
