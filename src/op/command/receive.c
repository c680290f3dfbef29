/*
 * The wait command with the fields `signals` and `requests`: takes the oldest message with one of these names.
 */
#include "op/command/command.h"
#include "op/message/message.h"
#include "op/step/inbox.h"

bool command_is_receive(const struct wait_command *wait) {
  return wait->signals.count || wait->requests.count;
}

static enum ff_rc check_names(struct ff_strs signals, struct ff_strs requests, struct ff_error *e) {
  if (signals.count + requests.count > FF_RECEIVE_NAMES_MAX)
    return error_field(e, FF_CODE_invalid_input, "signals",
                       "signals and requests must list 1 to %d names in total, got %zu",
                       FF_RECEIVE_NAMES_MAX, signals.count + requests.count);
  for (size_t i = 0; i < signals.count; i++)
    TRY(message_check_name(signals.items[i], "signals", e));
  for (size_t i = 0; i < requests.count; i++) {
    TRY(message_check_name(requests.items[i], "requests", e));
    for (size_t j = 0; j < signals.count; j++)
      if (text_equal(requests.items[i], signals.items[j]))
        return error_field(e, FF_CODE_invalid_input, "requests",
                           "\"" TEXT_FMT "\" cannot be both a signal and a request",
                           TEXT_ARG(requests.items[i]));
  }
  return FF_OK;
}

static enum ff_rc check(struct command_check *k) {
  const struct command *a = k->args;
  TRY(step_check_name(a->name, a->key, k->e));
  TRY(check_names(a->wait.signals, a->wait.requests, k->e));
  if (a->wait.signal.len || a->wait.question.len || a->wait.until ||
      text_present(k->args->wait.event) || text_present(k->args->wait.subject))
    return error_field(k->e, FF_CODE_invalid_input, a->wait.signals.count ? "signals" : "requests",
                       "cannot be combined with signal, question, event, subject or until");
  return FF_OK;
}

static enum ff_rc open_wait(struct command_call *c) {
  const struct command *a = c->args;
  struct step *wait = command_begin_wait(c, a->name, a->wait.duration);
  wait->inbox = inbox_encode(tx_arena(c->tx), a->wait.signals, a->wait.requests);
  inbox_set_label(tx_arena(c->tx), wait);
  TRY(step_take_buffered(c->tx, c->x, wait));
  if (!wait->saved && a->wait.duration.is_set && a->wait.duration.ms <= 0)
    return step_time_is_over(c->tx, c->x, wait);
  step_track(c->x, wait);
  return FF_OK;
}

static enum ff_rc run(struct command_call *c) {
  TRY(command_begin_step(c, c->args->name, FF_step_kind_signal));
  if (!c->step.stored) TRY(open_wait(c));
  return command_report_step(c, c->args->name);
}

const struct command_code command_receive = {check, run};
