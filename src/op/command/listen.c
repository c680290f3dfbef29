/*
 * The wait command with the field `event`: opens a wait for a published event.
 */
#include "op/command/command.h"
#include "op/publish/listener.h"
#include "op/publish/subject.h"
#include "op/publish/wait_name.h"

static enum ff_rc check(struct command_check *k) {
  const struct command *a = k->args;
  TRY(step_check_name(a->name, a->key, k->e));
  TRY(event_check_name(k->args->wait.event, "event", k->e));
  TRY(event_check_subject(k->args->wait.subject, k->e));
  if (a->wait.signal.len || a->wait.question.len || a->wait.until)
    return error_field(k->e, FF_CODE_invalid_input, "event",
                       "cannot be combined with signal, question or until");
  return FF_OK;
}

static enum ff_rc open_wait(struct command_call *c) {
  const struct command *a = c->args;
  struct awaited_event event = {c->args->wait.event, c->args->wait.subject};
  if (!text_present(event.subject)) event.subject = subject_of_run(tx_arena(c->tx), c->x);
  struct step *wait =
      command_begin_wait(c, awaited_event_signal(tx_arena(c->tx), event), a->wait.duration);
  wait->listens = c->x->has_listened = 1;

  /* The mailbox has the events that withdrawn waits have returned, which are the oldest. */
  TRY(step_take_buffered(c->tx, c->x, wait));
  if (wait->saved) return FF_OK;
  if (a->wait.duration.is_set && a->wait.duration.ms <= 0)
    return step_time_is_over(c->tx, c->x, wait);
  TRY(listener_take_ready(c->tx, c->x, wait));
  step_track(c->x, wait);
  return FF_OK;
}

static enum ff_rc run(struct command_call *c) {
  TRY(command_begin_step(c, c->args->name, FF_step_kind_signal));
  if (!c->step.stored) TRY(open_wait(c));
  return command_report_step(c, c->args->name);
}

const struct command_code command_listen = {check, run};
