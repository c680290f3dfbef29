/*
 * Reading executions: ff get and ff attempts.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/status.h"
#include "cli/output/run_details.h"
#include "cli/output/run_view.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int cli_open_for_one(struct cli *cli, int argc, char **argv, const char **id) {
  struct cli_args args;
  *id = NULL;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count != 1) return cli_usage(cli, "%s expects one run ID or key", cli->verb->name);
  *id = args.words[0];
  return cli_open_execution(cli, CLI_READ, id);
}

static int run_get(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  struct ff_error error = {0};
  struct ff_describe_run_result found;
  if (cli_describe_run(cli, id, cli->format == CLI_TABLE, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found.outcome == FF_outcome_none) {
    code = cli_missing(cli, id);
  } else if (cli->format == CLI_TABLE) {
    cli_show_run(cli, &found);
  } else {
    cli_json_struct(stdout, cli_run_description(),
                    &(struct cli_run){found.execution, found.details});
    putchar('\n');
    cli_print_warnings(found.warnings);
  }
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_get = {
    .name = "get",
    .summary = "show the details of a run",
    .usage = "get RUN",
    .examples = "ff get 7.550e8400-e29b-41d4-a716-446655440000\n"
                "ff get RUN -o json | jq .public_state",
    .notes = "RUN is the key that a run was submitted with, its ID in any form, or a unique\n"
             "start of the ID with at least 4 digits after the dot. An exact key wins.\n"
             "\n"
             "An unknown key exits with 1, and an unknown ID exits with 3.",
    .run = run_get,
    .watches = true,
};

/* ---- why ---- */

static void show_failed_attempt(const struct ff_blocker *b) {
  char text[1024];
  snprintf(text, sizeof(text), "%" PRIu64 " of %" PRIu64, b->current, b->limit);
  cli_show(stdout, "attempt", text);
  cli_show(stdout, "error", cli_first_line(cli_reason(b->detail), text, sizeof(text)));
}

static void show_blocker(struct cli *cli, const struct ff_blocker *b) {
  char id[160], detail[1024], until[32] = "", count[48] = "", line[1400];
  if (text_equal(b->kind, ff_text("unread_signal"))) return; /* the sentence names it */
  if (b->limit && text_equal(b->kind, ff_text("attempt"))) {
    show_failed_attempt(b);
    return;
  }
  if (b->limit) snprintf(count, sizeof(count), " %" PRIu64 "/%" PRIu64, b->current, b->limit);
  else if (b->current) snprintf(count, sizeof(count), " %" PRIu64, b->current);
  cli_line(b->id, id, sizeof(id));
  cli_line(b->detail, detail, sizeof(detail));
  const char *after_id = text_equal_c(b->kind, "quota") ? strstr(detail, ": ") : NULL;
  if (after_id) { /* a quota's detail has its ID, and can have its usage too */
    memmove(detail, after_id + strlen(": "), strlen(after_id + strlen(": ")) + 1);
    if (strstr(detail, count)) count[0] = '\0';
  }
  int state = ff_word_parse(FF_WORD_public_state, b->detail);
  if (state >= 0 && text_equal(b->kind, ff_text("dependency")))
    snprintf(detail, sizeof(detail), "%s", cli_read_status(cli, id, (uint8_t)state));
  if (b->until) cli_time_text(b->until, until);
  snprintf(line, sizeof(line), "%s%s%s%s%s%s", id, b->id.len && b->detail.len ? " " : "", detail,
           count, b->until ? " until " : "", until);
  char kind[32];
  cli_show(stdout, cli_line(b->kind, kind, sizeof(kind)), line + (line[0] == ' '));
}

static int show_why(struct cli *cli, const char *id, const struct ff_why_result *found) {
  char sentence[4096];
  bool failed = found->public_state == FF_public_state_failed;
  if (failed && cli_show_failed_step(cli, id)) {
    for (size_t i = 0; i < found->blockers.count; i++) show_blocker(cli, &found->blockers.items[i]);
    return CLI_OK;
  }
  cli_line(found->sentence, sentence, sizeof(sentence));
  puts(cli_plain_ids(cli_reword_sentence(sentence, sizeof sentence)));
  int code = cli_show_status(cli, id);
  if (code != CLI_OK) return code;
  cli_show_time("until", found->until);
  for (size_t i = 0; i < found->blockers.count; i++) show_blocker(cli, &found->blockers.items[i]);
  return CLI_OK;
}

static int run_why(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  struct ff_error error = {0};
  struct ff_why_args call = FF_ARGS(why);
  struct ff_why_result found;
  call.execution_id = ff_text(id);
  if (ff_why(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found.outcome == FF_outcome_none) {
    code = cli_missing(cli, id);
  } else if (cli->format == CLI_TABLE) {
    code = show_why(cli, id, &found);
    if (code == CLI_OK) cli_show_steps(cli, id);
  } else {
    cli_print_json("why", &found);
  }
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_why = {
    .name = "why",
    .summary = "explain why a run is not running",
    .usage = "why RUN",
    .examples = "ff why RUN\n"
                "ff why RUN -o json | jq -r .sentence",
    .notes = "Shows the run's position in its queue, the worker that holds it, or what it is\n"
             "waiting for and until when. The explanation comes from the same checks that\n"
             "decide whether a worker can claim the run.",
    .run = run_why,
    .watches = true,
};

static void add_attempt(struct cli_table *table, const struct ff_attempt *a) {
  char index[16], started[32], took[32] = "", worker[64], why[512];
  snprintf(index, sizeof(index), "%" PRIu32, a->attempt_index + 1);
  if (a->ended_at && a->started_at) cli_span_text(a->ended_at - a->started_at, took);
  struct ff_str reason = a->failure_reason.len ? cli_reason(a->failure_reason) : a->suspension_id;
  const char *cells[] = {index,
                         cli_attempt_status(a),
                         cli_time_text(a->started_at, started),
                         took,
                         cli_line(a->worker_instance_id, worker, sizeof(worker)),
                         cli_first_line(reason, why, sizeof(why))};
  cli_table_add(table, cells);
}

static void print_attempts(struct cli *cli, const struct ff_attempts *attempts) {
  static const char *const headings[] = {"ATTEMPT",  "STATUS", "STARTED",
                                         "DURATION", "WORKER", "ERROR"};
  if (cli->format == CLI_TABLE) {
    struct cli_table table;
    cli_table_init(&table, headings, CLI_COUNT(headings));
    for (size_t i = 0; i < attempts->count; i++) add_attempt(&table, &attempts->items[i]);
    cli_table_print(&table, stdout);
    return;
  }
  struct cli_list list;
  cli_list_begin(&list, cli);
  const struct ff_struct *described = cli_described("list_attempts", "attempts");
  for (size_t i = 0; i < attempts->count; i++) cli_list_item(&list, described, &attempts->items[i]);
  cli_list_end(&list);
}

static int run_attempts(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  struct ff_error error = {0};
  struct ff_list_attempts_args call = FF_ARGS(list_attempts);
  struct ff_list_attempts_result found;
  call.execution_id = ff_text(id);
  if (ff_list_attempts(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found.outcome == FF_outcome_none) code = cli_missing(cli, id);
  else print_attempts(cli, &found.attempts);
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_attempts = {
    .name = "attempts",
    .summary = "list the attempts of a run",
    .usage = "attempts RUN",
    .examples = "ff attempts RUN",
    .notes = "Attempts count from 1. In JSON, attempt_index starts at 0.",
    .run = run_attempts,
    .watches = true,
};
