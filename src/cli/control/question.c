/*
 * Finds the questions of steps that wait for a person (ff ask, await_step), for ff signal, ff send and ff suspended.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "question.h"
#include "cli/output/style.h"

#include <string.h>

bool cli_step_waits_for(const struct cli *cli, const char *id, const char *signal) {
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
      found = s->state == FF_step_state_waiting && s->signal.len && text_equal_c(s->signal, signal);
      call.after_name = ff_text(cli_str(s->name, name, sizeof name));
      call.after_key = ff_text(cli_str(s->key, key, sizeof key));
    }
    more = page.more;
    ff_clear(&page);
  }
  return found;
}

/* The quoted names of the run's pending approvals, or "" if it has none. */
static const char *pending_approvals(struct cli *cli, const char *id, char *out, size_t size) {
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
  pending_approvals(cli, id, pending, sizeof pending);
  cli_note(cli, "ff: note: no step is waiting for '%s', so it was only stored%s%s", signal,
           *pending ? "; the run is waiting for the approval " : "", pending);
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
  if (page.more)
    cli_note(cli,
             "ff: note: showing only the first %u waiting steps; list all of the runs with `ff "
             "list --status awaiting_signal,awaiting_approval`",
             call.limit);
  ff_clear(&page);
  return CLI_OK;
}
