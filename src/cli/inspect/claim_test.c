/*
 * ff claim-test: what a worker of some capabilities would be offered in a lane, or why nothing. It claims nothing.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"
#include "select.h"

#include <string.h>

enum { LANE, CAPABILITY };
static const struct cli_option options[] = {
    [LANE] = {"queue", 'l', "QUEUE", "queue to test; if omitted, the queue named default"},
    [CAPABILITY] = {"capability", 'c', "NAME", "a capability of the worker (repeatable)"},
    {NULL, 0, NULL, NULL},
};

enum { EXAMINED_MAX = 1000, SHOWN_MAX = 50, CAPABILITIES_MAX = 256 };
#define WAITING_STATES "waiting,delayed,rate_limited,waiting_children"

struct test {
  struct cli *cli;
  const char *lane;
  const char *capabilities[CAPABILITIES_MAX];
  size_t capability_count;
  struct cli_table table;
  size_t refused;
  struct ff_id offered; /* "" = nothing yet */
  int code;
};

static void refuse(struct test *t, const char *id, const char *reason, const char *sentence) {
  const char *cells[] = {id, reason, sentence};
  if (t->refused++ >= SHOWN_MAX) return;
  if (t->cli->format == CLI_TABLE) {
    cli_table_add(&t->table, cells);
    return;
  }
  printf("%s{\"execution_id\":\"%s\",\"reason\":\"%s\",\"sentence\":", t->refused > 1 ? "," : "",
         id, reason);
  cli_json_text(stdout, sentence, strlen(sentence));
  putchar('}');
}

/* ---- one execution ---- */

static bool can(const struct test *t, const char *name, size_t len) {
  for (size_t i = 0; i < t->capability_count; i++)
    if (strlen(t->capabilities[i]) == len && memcmp(t->capabilities[i], name, len) == 0)
      return true;
  return false;
}

/* What the worker has not of a comma-separated list, behind `line`. */
static bool lacks(const struct test *t, struct ff_str required, char *line, size_t size) {
  size_t begun = strlen(line), used = begun;
  for (size_t at = 0; at < required.len && used < size;) {
    const char *name = required.ptr + at, *comma = memchr(name, ',', required.len - at);
    size_t len = comma ? (size_t)(comma - name) : required.len - at;
    if (!can(t, name, len))
      used += (size_t)snprintf(line + used, size - used, "%s%.*s", used > begun ? ", " : " ",
                               (int)len, name);
    at += len + 1;
  }
  return used > begun;
}

/* The store's own words; whoever is next or behind others is there for the taking. */
static bool ask_why(struct test *t, const char *id) {
  struct ff_error error = {0};
  struct ff_why_args call = FF_ARGS(why);
  struct ff_why_result found;
  char sentence[4096];
  call.execution_id = ff_text(id);
  if (ff_why(t->cli->engine, &call, &found, &error) != FF_OK) {
    t->code = cli_fail_about(t->cli, id, &error);
    return false;
  }
  if (found.reason == FF_why_reason_claimable || found.reason == FF_why_reason_behind_others)
    snprintf(t->offered.text, sizeof(t->offered.text), "%s", id);
  else if (found.outcome != FF_outcome_none)
    refuse(t, id, ff_word(FF_WORD_why_reason, found.reason),
           cli_line(found.sentence, sentence, sizeof(sentence)));
  bool closed = found.reason == FF_why_reason_lane_closed; /* as all others would be */
  ff_clear(&found);
  return !closed && !t->offered.text[0];
}

/* False when there is no need to look further. */
static bool judge(struct test *t, const char *id) {
  struct ff_error error = {0};
  struct ff_describe_execution_args call = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  char line[4096] = "the worker lacks the required capabilities:";
  call.execution_id = ff_text(id);
  if (ff_describe_execution(t->cli->engine, &call, &found, &error) != FF_OK) {
    t->code = cli_fail_about(t->cli, id, &error);
    return false;
  }
  bool lacking = lacks(t, found.execution.required_capabilities, line, sizeof(line));
  ff_clear(&found);
  if (!lacking) return ask_why(t, id);
  refuse(t, id, ff_word(FF_WORD_why_reason, FF_why_reason_capability), line);
  return true;
}

/* ---- the lane ---- */

static bool ask_why_not(void *user, const struct ff_execution *e) {
  return ask_why(user, e->execution_id.text);
}

/* Nothing is eligible: what waits there has reasons of its own. */
static int look_at_waiting(struct test *t) {
  struct cli_selection selection = {.args = FF_ARGS(query_executions)};
  selection.args.lane_id = ff_text(t->lane);
  selection.args.public_state = ff_text(WAITING_STATES);
  return cli_select(t->cli, &selection, SHOWN_MAX, ask_why_not, t, NULL);
}

static bool examine_if_in_task_queue(void *user, const struct ff_execution *run) {
  struct test *t = user;
  return text_equal_c(run->lane_id, t->lane) || judge(t, run->execution_id.text);
}

/* An SDK's worker also gets the runs that name no queue, if their task names this one. */
static int examine_task_queue(struct test *t) {
  struct cli_selection selection = {.args = FF_ARGS(query_executions)};
  selection.args.queue = ff_text(t->lane);
  selection.args.public_state = ff_text(WAITING_STATES);
  int code = cli_select(t->cli, &selection, EXAMINED_MAX, examine_if_in_task_queue, t, NULL);
  return code == CLI_OK ? t->code : code;
}

static int look(struct test *t) {
  struct ff_error error = {0};
  struct ff_scan_eligible_executions_args call = FF_ARGS(scan_eligible_executions);
  struct ff_scan_eligible_executions_result page;
  call.lane_id = ff_text(t->lane);
  call.limit = EXAMINED_MAX;
  if (ff_scan_eligible_executions(t->cli->engine, &call, &page, &error) != FF_OK)
    return cli_fail_about(t->cli, t->lane, &error);
  size_t count = page.executions.count;
  for (size_t i = 0; i < count && judge(t, page.executions.items[i].execution_id.text);) i++;
  ff_clear(&page);
  if (t->code == CLI_OK && !count) t->code = look_at_waiting(t);
  if (t->code == CLI_OK && !t->offered.text[0] && t->refused < EXAMINED_MAX)
    t->code = examine_task_queue(t);
  if (t->refused >= EXAMINED_MAX)
    cli_partial(t->cli, false, "ff: note: checked only the first %d runs", EXAMINED_MAX);
  return t->code;
}

static int claim_test(struct test *t) {
  static const char *const headings[] = {"RUN", "REASON", "DETAIL"};
  bool table = t->cli->format == CLI_TABLE;
  if (table) cli_table_init(&t->table, headings, CLI_COUNT(headings));
  else fputs("{\"refused\":[", stdout);
  int code = look(t);
  const char *id = t->offered.text, *quote = *id ? "\"" : "";
  if (!table) printf("],\"offered\":%s%s%s}\n", quote, *id ? id : "null", quote);
  else if (*id) printf("%s  would be offered\n", cli_id(id, (char[FF_ID_MAX]){0}));
  else if (code == CLI_OK && t->refused) cli_table_print(&t->table, stdout);
  else if (code == CLI_OK) puts("no runs are waiting in this queue");
  cli_table_fini(&t->table);
  if (code == CLI_OK && t->refused > SHOWN_MAX && !*id)
    cli_note(t->cli, "ff: note: %zu more runs are not shown", t->refused - SHOWN_MAX);
  return code == CLI_OK && !*id ? CLI_REFUSED : code;
}

static int run_claim_test(struct cli *cli, int argc, char **argv) {
  struct test test = {.cli = cli, .lane = "default"};
  struct cli_args args;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == LANE) test.lane = args.value;
    else if (test.capability_count == CAPABILITIES_MAX)
      return cli_usage(cli, "a worker can have at most %d capabilities", CAPABILITIES_MAX);
    else test.capabilities[test.capability_count++] = args.value;
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count)
    return cli_usage(cli, "claim-test takes only options, got '%s'", args.words[0]);
  int code = cli_open(cli, CLI_READ);
  return code == CLI_OK ? claim_test(&test) : code;
}

const struct cli_verb cli_verb_claim_test = {
    .name = "claim-test",
    .summary = "show which run a worker would get, without claiming it",
    .usage = "claim-test [--queue QUEUE] [--capability NAME]...",
    .examples = "ff claim-test --queue images\n"
                "ff claim-test --queue images --capability gpu --capability cuda",
    .notes = "If a worker with these capabilities would get no run, lists the reason for\n"
             "each waiting run and exits with 1.",
    .options = options,
    .run = run_claim_test,
};
