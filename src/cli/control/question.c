/*
 * Finds the questions of steps that wait for a person (ff ask, await_step), for ff approve and ff suspended.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "question.h"
#include "cli/output/style.h"

#include <string.h>

/* The first step that waits for the signal `wanted`, or for any if it is NULL. */
static bool find_wait(const struct cli *cli, const char *id, const char *wanted, bool asks,
                      char *signal, size_t size) {
  struct ff_list_steps_args call = FF_ARGS(list_steps);
  struct ff_list_steps_result page;
  char name[160], key[300];
  bool found = false;
  call.execution_id = ff_text(id);
  call.limit = 1000;
  for (bool more = true; more && !found;) {
    if (ff_list_steps(cli->engine, &call, &page, NULL) != FF_OK) return false;
    for (size_t i = 0; i < page.steps.count && !found; i++) {
      const struct ff_step *s = &page.steps.items[i];
      found = s->state == FF_step_state_waiting && (!asks || s->question.len) &&
              (!wanted || (s->signal.len && text_equal(s->signal, ff_text(wanted))) ||
               (asks && text_equal(s->name, ff_text(wanted))));
      if (found) cli_str(s->signal, signal, size);
      call.after_name = ff_text(cli_str(s->name, name, sizeof name));
      call.after_key = ff_text(cli_str(s->key, key, sizeof key));
    }
    more = page.more;
    ff_clear(&page);
  }
  return found;
}

bool cli_question_of(const struct cli *cli, const char *id, const char *name, char *signal,
                     size_t size) {
  return find_wait(cli, id, name, true, signal, size);
}

bool cli_step_waits_for(const struct cli *cli, const char *id, const char *signal) {
  char found[160];
  return find_wait(cli, id, signal, false, found, sizeof found);
}

const char *cli_pending_approvals(struct cli *cli, const char *id, char *out, size_t size) {
  struct ff_describe_run_result run;
  char name[160];
  *out = '\0';
  if (cli_describe_run(cli, id, false, &run, &(struct ff_error){0}) != FF_OK) return out;
  for (size_t i = 0, used = 0; i < run.details.approvals.count && used < size; i++) {
    cli_line(run.details.approvals.items[i].name, name, sizeof name);
    used += (size_t)snprintf(out + used, size - used, "%s'%s'", i ? ", " : "", name);
  }
  ff_clear(&run);
  return out;
}

void cli_note_pause(struct cli *cli, const char *id) {
  struct ff_describe_run_result run;
  if (cli->format != CLI_TABLE) return;
  if (cli_describe_run(cli, id, false, &run, &(struct ff_error){0}) != FF_OK) return;
  fflush(stdout);
  if (run.details.status == FF_run_status_paused)
    cli_note(cli, "ff: note: the run's status is paused, so it continues only when the pause ends");
  ff_clear(&run);
}

void cli_note_unread_signal(struct cli *cli, const char *id, const char *signal) {
  char pending[400];
  cli_pending_approvals(cli, id, pending, sizeof pending);
  cli_note(cli, "ff: note: no step is waiting for '%s', so it was only stored%s%s", signal,
           *pending ? "; the run is waiting for the approval " : "", pending);
}

int cli_answer(struct cli *cli, const char *id, const char *signal, const char *by,
               const char *comment, bool reject) {
  struct ff_send_signal_args call = FF_ARGS(send_signal);
  struct ff_send_signal_result sent;
  struct ff_error error;
  const char *answer = reject ? "no" : "yes";
  call.execution_id = ff_text(id);
  call.name = ff_text(signal);
  call.payload = (struct ff_bytes){answer, strlen(answer)};
  call.sender = ff_text(by);
  call.comment = ff_text(comment);
  call.answer = true;
  if (ff_send_signal(cli->engine, &call, &sent, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  bool is_unread = sent.outcome == FF_outcome_accepted; /* the step has stopped waiting meanwhile */
  if (is_unread) cli_note_unread_signal(cli, id, signal);
  if (cli->format == CLI_TABLE && !is_unread)
    cli_print_line("%s %s of run %s", reject ? "Rejected" : "Approved", signal,
                   cli_id(id, (char[FF_ID_MAX]){0}));
  else if (cli->format == CLI_TABLE)
    printf("%s  %s\n", ff_word(FF_WORD_outcome, sent.outcome), answer);
  else cli_print_json("send_signal", &sent);
  if (sent.outcome == FF_outcome_resumed) cli_note_pause(cli, id);
  ff_clear(&sent);
  return CLI_OK;
}

int cli_list_waits(struct cli *cli, cli_wait_fn show, void *user) {
  struct ff_list_waits_args call = FF_ARGS(list_waits);
  struct ff_list_waits_result page;
  struct ff_error error;
  call.limit = 1000;
  if (ff_list_waits(cli->engine, &call, &page, &error) != FF_OK) return cli_fail(cli, &error);
  for (size_t i = 0; i < page.waits.count; i++) {
    const struct ff_wait *w = &page.waits.items[i];
    struct ff_suspended_entry entry = {
        .execution_id = w->execution_id,
        .reason = w->step.question.len ? w->step.question : w->step.signal,
        .suspended_since = w->asked_at,
        .timeout_at = w->step.due_at};
    show(user, &entry);
  }
  if (page.more) cli_note(cli, "ff: note: showing only the first %u waiting steps", call.limit);
  ff_clear(&page);
  return CLI_OK;
}
