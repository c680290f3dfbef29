/*
 * ff discard: permanently deletes the runs that match a filter and have never started.
 */
#include "cli/args.h"
#include "cli/control/spool.h"
#include "cli/inspect/select.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <stdlib.h>

enum { DRY_RUN = CLI_SELECT_OPTIONS };
static const struct cli_option options[] = {
    CLI_SELECT_ROWS,
    [DRY_RUN] = {"dry-run", 0, NULL, "count the matching runs without deleting them"},
    {NULL, 0, NULL, NULL},
};

struct discard {
  struct cli_selection selection;
  struct cli_spool ids; /* of struct ff_id */
  size_t started, dependent, discarded;
};

static const char *plural(size_t count) { return count == 1 ? "" : "s"; }

static bool add_run(void *user, const struct ff_execution *run) {
  struct discard *d = user;
  const struct ff_run_details *details = d->selection.details;
  if (run->total_attempt_count || run->replay_count)
    d->started += run->lifecycle_phase != FF_lifecycle_phase_terminal;
  else if (run->flow_id.text[0] || (details && details->parent.text[0])) d->dependent++;
  else cli_spool_append(&d->ids, &run->execution_id);
  return true;
}

/* An open SQLite file would block other writers while ff waits for the answer. */
static int confirm(struct cli *cli, size_t count) {
  if (cli->yes || !count) return CLI_OK;
  cli_close(cli);
  int code = cli_confirm(cli, "permanently delete %zu run%s without running any failure handler",
                         count, plural(count));
  return code == CLI_OK ? cli_open(cli, CLI_WRITE) : code;
}

static int discard_selected(struct cli *cli, struct discard *d) {
  struct ff_id *ids = cli_alloc(FF_DISCARD_RUNS_MAX * sizeof *ids);
  struct ff_str *texts = cli_alloc(FF_DISCARD_RUNS_MAX * sizeof *texts);
  int code = CLI_OK;
  for (size_t next = 0; next < d->ids.count && code == CLI_OK;) {
    size_t count = 0;
    for (; count < FF_DISCARD_RUNS_MAX && next < d->ids.count; count++) {
      cli_spool_get(&d->ids, next++, &ids[count]);
      texts[count] = ff_text(ids[count].text);
    }
    struct ff_discard_runs_args args = {
        FF_SIZES(discard_runs), {texts, count}, d->selection.args.execution_kind};
    struct ff_discard_runs_result result;
    struct ff_error error = {0};
    if (ff_discard_runs(cli->engine, &args, &result, &error) != FF_OK) {
      code = cli_fail(cli, &error);
      break;
    }
    d->discarded += result.discarded;
    ff_clear(&result);
    if (next % CLI_PROGRESS_RUNS == 0 && next < d->ids.count)
      cli_note(cli, "ff: note: %zu of %zu processed", next, d->ids.count);
  }
  free(texts);
  free(ids);
  return code;
}

static void print_count(const struct cli *cli, const char *word, size_t count) {
  if (cli->format == CLI_TABLE) printf("%s %zu run%s\n", word, count, plural(count));
  else printf("{\"%s\":%zu}\n", word, count);
  fflush(stdout);
}

static int discard_matching(struct cli *cli, struct discard *d, bool dry_run) {
  int code = cli_open(cli, dry_run ? CLI_READ : CLI_WRITE);
  if (code == CLI_OK) code = cli_select(cli, &d->selection, INT64_MAX, add_run, d, NULL);
  if (code == CLI_OK && !dry_run) code = confirm(cli, d->ids.count);
  if (code == CLI_OK && !dry_run) code = discard_selected(cli, d);
  if (code != CLI_OK) return code;
  print_count(cli, dry_run ? "selected" : "discarded", dry_run ? d->ids.count : d->discarded);
  if (d->started)
    cli_note(cli,
             "ff: note: %zu skipped because they have started or were retried; stop them with "
             "`ff cancel`",
             d->started);
  if (d->dependent)
    cli_note(cli,
             "ff: note: %zu not counted because they belong to another run or a flow; a queued "
             "failure handler is deleted only together with its run",
             d->dependent);
  if (!dry_run && d->discarded < d->ids.count)
    cli_note(cli, "ff: note: %zu skipped because they or their failure handlers have started",
             d->ids.count - d->discarded);
  return CLI_OK;
}

static int run_discard(struct cli *cli, int argc, char **argv) {
  struct discard d = {.selection = {.args = FF_ARGS(query_executions), .is_for_change = true},
                      .ids = {.record_size = sizeof(struct ff_id)}};
  struct cli_args args;
  bool dry_run = false;
  int option = 0;
  int code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0) {
    if (option == DRY_RUN) dry_run = true;
    else code = cli_select_option(cli, &d.selection, option, args.value);
  }
  if (code != CLI_OK) return code;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count || !d.selection.given)
    return cli_usage(cli, "discard expects a filter such as --task, and no run IDs");
  d.selection.args.with_details = true;
  code = discard_matching(cli, &d, dry_run);
  cli_spool_fini(&d.ids);
  return code;
}

const struct cli_verb cli_verb_discard = {
    .name = "discard",
    .summary = "permanently delete runs that have never started",
    .usage = "discard FILTER [--dry-run]",
    .examples =
        "ff discard --task sync_crm --tag import=2291 --dry-run   count the runs\n"
        "ff discard --task sync_crm --newer 2h --yes",
    .notes =
        "Use discard to purge a backlog that should never have been submitted. Unlike\n"
        "cancel, it starts no failure handlers, frees the runs' keys, and works in a\n"
        "full Valkey. You can't retry a discarded run.\n"
        "\n"
        "It also deletes the matching runs that were cancelled or timed out before they\n"
        "started, with their queued failure handlers. It skips child runs and the runs\n"
        "of flows.\n"
        "\n"
        "FILTER is one or more of the options from --queue to --search. A run must match\n"
        "all of them. ff asks you to confirm. Pass --yes to skip the question; without a\n"
        "terminal it is required.",
    .options = options,
    .run = run_discard,
};
