/*
 * ff list, ff search and ff lanes.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/status.h"
#include "cli/output/run_details.h"
#include "cli/output/run_view.h"
#include "select.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PATIENCE_MS = 2000 }; /* for the first page on a terminal */
enum { FLUSH_ROWS = 1000 };
enum { DAY_MS = 86400000 };
enum { ALL = CLI_SELECT_OPTIONS, LIMIT, OLDEST_FIRST, CURSOR };
static const struct cli_option options[] = {
    CLI_SELECT_ROWS,
    [ALL] = {"all", 'a', NULL, "list all matching runs (the default in a pipe)"},
    [LIMIT] = {"limit", 'n', "N", "list at most N runs (default on a terminal: 50)"},
    [OLDEST_FIRST] = {"oldest-first", 0, NULL, "list the oldest runs first"},
    [CURSOR] = {"cursor", 0, "CURSOR", "continue from the cursor that the previous page printed"},
    {NULL, 0, NULL, NULL},
};

struct listing {
  struct cli *cli;
  const struct cli_selection *selection;
  bool lines; /* of a job file: each is named */
  int64_t count;
  int64_t first_deletion; /* when retention deletes the first of the failed runs; 0 = never */
  struct cli_table table;
  struct cli_list list;
};

/* What keeps it, what became of its last attempt, or why it ended. */
static const char *detail_of(const struct ff_execution *e, char *out, size_t size) {
  bool ended = e->lifecycle_phase == FF_lifecycle_phase_terminal;
  if (!ended && e->blocking_detail.len) return cli_detail(e->blocking_detail, out, size);
  bool cancelled = e->public_state == FF_public_state_cancelled;
  if (cancelled || !e->failure_reason.len)
    return cli_line(cli_reason(e->cancellation_reason), out, size);
  int used = ended ? 0 : snprintf(out, size, "last attempt failed: ");
  cli_first_line(cli_reason(e->failure_reason), out + used, size - (size_t)used);
  return out;
}

static void add_job_line(struct cli_table *table, const struct ff_execution *e,
                         const struct ff_run_details *details) {
  char lane[80], kind[80], created[32], attempts[16], line[16] = "", why[1024];
  snprintf(attempts, sizeof(attempts), "%" PRIu32, e->total_attempt_count);
  for (size_t i = 0; i < e->tags.count; i++)
    if (text_equal(e->tags.items[i].key, ff_text("run.line")))
      cli_line(e->tags.items[i].value, line, sizeof(line));
  const char *cells[] = {e->execution_id.text,
                         cli_status_word(e, details),
                         cli_line(details->queue, lane, sizeof(lane)),
                         cli_line(e->execution_kind, kind, sizeof(kind)),
                         attempts,
                         cli_time_text(e->created_at, created),
                         line,
                         detail_of(e, why, sizeof(why))};
  cli_table_add(table, cells);
}

static void print_item(struct listing *listing, const struct ff_execution *e,
                       const struct ff_run_details *details) {
  struct cli_run run = {.execution = *e};
  if (details) run.details = *details;
  cli_list_item(&listing->list,
                details ? cli_run_description() : cli_described("query_executions", "executions"),
                &run);
}

static void add_run(struct listing *listing, const struct ff_execution *e,
                    const struct ff_run_details *details) {
  if (listing->cli->format != CLI_TABLE) {
    print_item(listing, e, details);
    return;
  }
  if (listing->lines) add_job_line(&listing->table, e, details);
  else cli_run_table_add(listing->cli, &listing->table, e, details);
  if (++listing->count % FLUSH_ROWS == 0) cli_table_flush(&listing->table, stdout);
}

static bool list_one(void *user, const struct ff_execution *e) {
  struct listing *listing = user;
  const struct ff_run_details *details = listing->selection->details;
  int64_t deletion = e->public_state == FF_public_state_failed ? details->retained_until : 0;
  if (deletion && (!listing->first_deletion || deletion < listing->first_deletion))
    listing->first_deletion = deletion;
  add_run(listing, e, details);
  return !ferror(stdout);
}

/* Scripts read the cursor from the note, so an ordinary one stays unquoted. With --run it ends in
 * the name of a queue, which can be any text. */
static const char *quote_cursor(const char *cursor, char *out, size_t out_size) {
  const char *queue = strchr(cursor, '@');
  if (!queue || strcmp(cli_quoted(queue, out, out_size), queue) == 0) return cursor;
  return cli_quoted(cursor, out, out_size);
}

static int list_executions(struct cli *cli, struct cli_selection *selection, int64_t limit,
                           bool oldest_first) {
  struct listing listing = {.cli = cli, .selection = selection, .lines = selection->run[0] != '\0'};
  static const char *const line_headings[] = {"RUN",      "STATUS",  "QUEUE", "TASK",
                                              "ATTEMPTS", "CREATED", "LINE",  "DETAIL"};
  char *next = NULL;
  selection->args.with_details = true;
  if (cli->format != CLI_TABLE) cli_list_begin(&listing.list, cli);
  else if (listing.lines) cli_table_init(&listing.table, line_headings, CLI_COUNT(line_headings));
  else cli_run_table_init(cli, &listing.table);
  int code = cli_select(cli, selection, limit, list_one, &listing, &next);
  cli_end_rows(cli, code, &listing.table, &listing.list,
               selection->stopped ? NULL : "matching runs");
  char back_to[32], quoted[1024];
  const char *cursor = next ? quote_cursor(next, quoted, sizeof quoted) : NULL;
  if (code == CLI_OK && next && selection->stopped)
    cli_partial(cli, false,
                "ff: note: the scan timed out at runs created at %s; use --all to scan every run, "
                "or continue with %s--cursor %s",
                cli_time_text(strtoll(next, NULL, 10), back_to),
                oldest_first ? "--oldest-first " : "", cursor);
  else if (code == CLI_OK && next)
    cli_partial(cli, limit != CLI_LIMIT,
                "ff: note: more runs match; use %s--limit N, or continue with %s--cursor %s",
                cli->verb->options == options ? "--all or " : "",
                oldest_first ? "--oldest-first " : "", cursor);
  free(next);
  if (code == CLI_OK && cli->format == CLI_TABLE && listing.first_deletion &&
      listing.first_deletion < cli_now_ms() + DAY_MS)
    cli_note(cli,
             "ff: note: failed runs are deleted after their retention period; the oldest shown is "
             "retained until %s",
             cli_time_text(listing.first_deletion, (char[32]){0}));
  return code;
}

static int run_list(struct cli *cli, int argc, char **argv) {
  struct cli_selection selection = {.args = FF_ARGS(query_executions)};
  struct cli_args args;
  int64_t limit = -1;
  bool oldest_first = false;
  cli_args_init(&args, cli, argc, argv);
  int option, code = CLI_OK;
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0) {
    if (option == ALL) limit = INT64_MAX;
    else if (option == OLDEST_FIRST) oldest_first = true;
    else if (option == CURSOR) selection.args.cursor = ff_text(args.value);
    else if (option != LIMIT) code = cli_select_option(cli, &selection, option, args.value);
    else if (!cli_parse_number(args.value, 0, INT64_MAX, &limit))
      code = cli_usage(cli, "--limit expects a number, got '%s'", args.value);
  }
  if (code == CLI_OK && option != CLI_ARGS_END) return cli_args_stop(option);
  if (code == CLI_OK && args.word_count)
    code = cli_usage(cli, "list takes only options, got '%s'", args.words[0]);
  bool has_order = selection.run[0] || selection.args.flow_id.len;
  selection.args.newest_first = !oldest_first && !has_order;
  if (limit < 0) {
    limit = cli_default_limit(cli);
    if (limit == CLI_LIMIT && cli->format == CLI_TABLE) selection.patience_ms = PATIENCE_MS;
  }
  const char *parent = selection.args.parent.ptr;
  bool of_run = parent && strcmp(parent, "none") != 0;
  if (code == CLI_OK)
    code = of_run ? cli_open_execution(cli, CLI_READ, &parent) : cli_open(cli, CLI_READ);
  selection.args.parent = ff_text(parent);
  if (code == CLI_OK) code = list_executions(cli, &selection, limit, oldest_first);
  cli_select_fini(&selection);
  return code;
}

const struct cli_verb cli_verb_list = {
    .name = "list",
    .summary = "list runs",
    .usage = "list [--queue QUEUE] [--status STATUSES] [--task TASK] [OPTIONS]",
    .examples =
        "ff list --status failed,timed_out\n"
        "ff list --status awaiting_approval --parent none\n"
        "ff list --run jobs.txt      the lines that `ff run jobs.txt` submitted\n"
        "ff list --queue images --status queued,scheduled -o jsonl | wc -l",
    .notes =
        "The statuses are scheduled, queued, throttled, paused, running, sleeping,\n"
        "retrying, awaiting_signal, awaiting_approval, awaiting_children, completed,\n"
        "failed, cancelled, timed_out and skipped.\n"
        "\n"
        "On a terminal, the table is cut to fit, and shows the first 50 runs. A pipe gets\n"
        "the same table uncut, with every matching run. -o wide adds more columns. In\n"
        "scripts, use -o json or -o jsonl.\n"
        "\n"
        "The states are waiting, delayed, rate_limited, waiting_children, active,\n"
        "suspended, resumable, completed, failed, cancelled, expired and skipped.\n"
        "\n"
        "The newest runs come first. With --run or --flow, runs are listed in the order\n"
        "of the job file or flow.\n"
        "\n"
        "A single filter uses an index, but a combination of filters can need a long\n"
        "scan. On a terminal, the scan stops after 2 seconds and reports how far it got.\n"
        "With --all, --limit or JSON output, it has no time limit.\n"
        "\n"
        "A run that names no queue belongs to its task's queue.",
    .options = options,
    .run = run_list,
    .watches = true,
};

/* ---- search ---- */

enum { SEARCH_LIMIT = CLI_SELECT_KIND + 1, SEARCH_CURSOR };
static const struct cli_option search_options[] = {
    [CLI_SELECT_STATE] = {"state", 's', "STATES", "filter by state (comma-separated)"},
    [CLI_SELECT_KIND] = {"task", 'k', "TASK", "filter by task"},
    [CLI_SELECT_LANE] = {"queue", 'l', "QUEUE", "filter by queue"},
    [SEARCH_LIMIT] = {"limit", 'n', "N", "list at most N runs (default on a terminal: 50)"},
    [SEARCH_CURSOR] = {"cursor", 0, "CURSOR",
                       "continue from the cursor that the previous page printed"},
    {NULL, 0, NULL, NULL},
};

static char *join_words(const struct cli_args *args) {
  size_t size = 1, used = 0;
  for (int i = 0; i < args->word_count; i++) size += strlen(args->words[i]) + 1;
  char *all = cli_alloc(size);
  all[0] = '\0';
  for (int i = 0; i < args->word_count; i++)
    used += (size_t)snprintf(all + used, size - used, "%s%s", i ? " " : "", args->words[i]);
  return all;
}

static int run_search(struct cli *cli, int argc, char **argv) {
  struct cli_selection selection = {.args = *FF_WITH(query_executions, .newest_first = true)};
  struct cli_args args;
  int64_t limit = -1;
  int option, code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0) {
    if (option == SEARCH_CURSOR) selection.args.cursor = ff_text(args.value);
    else if (option != SEARCH_LIMIT) code = cli_select_option(cli, &selection, option, args.value);
    else if (!cli_parse_number(args.value, 1, INT64_MAX, &limit))
      code = cli_usage(cli, "--limit expects a positive number, got '%s'", args.value);
  }
  if (code != CLI_OK) return code;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  char *words = join_words(&args);
  selection.args.search = ff_text(words);
  code = *words ? cli_open(cli, CLI_READ)
                : cli_usage(cli, "search expects at least one word to search for");
  if (code == CLI_OK)
    code = list_executions(cli, &selection, limit < 0 ? cli_default_limit(cli) : limit, false);
  free(words);
  return code;
}

const struct cli_verb cli_verb_search = {
    .name = "search",
    .summary = "search runs by words in their task, key, tags and errors",
    .usage = "search WORD... [--state STATES] [--task TASK] [--queue QUEUE]",
    .examples =
        "ff search refund 4711\n"
        "ff search card declined --state failed",
    .notes =
        "A run matches if it contains every WORD. The last one can be incomplete. To\n"
        "search by ID, give at least the first 8 hex digits of its UUID, or the last 16.\n"
        "`ff list --search` selects the same runs, and has more filters.\n"
        "\n"
        "Inputs and results are searched only if the server was started with --search\n"
        "payloads.",
    .options = search_options,
    .run = run_search,
    .watches = true,
};

/* ---- lanes ---- */
static int list_lanes(struct cli *cli) {
  struct ff_list_lanes_args call = *FF_WITH(list_lanes, .limit = 10000);
  struct cli_pager pager = {cli, "list_lanes", "lanes", &call};
  struct ff_lane *lanes = NULL;
  size_t count = 0;
  if (cli->format != CLI_TABLE) {
    cli_listing_begin(&pager, NULL, 0);
    (void)cli_listing_next(&pager); /* prints every item */
    return cli_listing_end(&pager, "queues");
  }
  struct arena names;
  arena_init(&names);
  for (const struct ff_lane *lane; (lane = cli_pager_next(&pager)); count++) {
    if (count % call.limit == 0) lanes = cli_grow(lanes, (count + call.limit) * sizeof *lanes);
    lanes[count] =
        (struct ff_lane){.lane_id = arena_text(&names, lane->lane_id), .state = lane->state};
  }
  int code = cli_pager_end(&pager);
  if (code == CLI_OK) code = cli_show_queues(cli, (struct ff_lanes){lanes, count});
  arena_fini(&names);
  free(lanes);
  return code;
}

/* The first submit would make it known: a lane can be paused before that. */
static enum ff_rc make_lane(struct cli *cli, const char *lane, struct ff_error *error) {
  struct ff_register_lane_args call = FF_ARGS(register_lane);
  struct ff_register_lane_result result;
  call.lane_id = ff_text(lane);
  call.registered_by = ff_text("ff");
  enum ff_rc rc = ff_register_lane(cli->engine, &call, &result, error);
  if (rc != FF_OK) return rc;
  ff_clear(&result);
  cli_note(cli, "ff: note: created queue %s, which has no runs yet", lane);
  return FF_OK;
}

static int set_lane(struct cli *cli, const char *lane, const char *state) {
  struct ff_error error = {0};
  struct ff_set_lane_state_args call = FF_ARGS(set_lane_state);
  struct ff_set_lane_state_result result;
  call.lane_id = ff_text(lane);
  call.state = ff_text(state);
  enum ff_rc rc = ff_set_lane_state(cli->engine, &call, &result, &error);
  if (rc != FF_OK && error.code == FF_CODE_lane_not_found && strcmp(state, "active") != 0) {
    rc = make_lane(cli, lane, &error);
    if (rc == FF_OK) rc = ff_set_lane_state(cli->engine, &call, &result, &error);
  }
  if (rc != FF_OK) return cli_fail_about(cli, lane, &error);
  if (cli->format != CLI_TABLE) {
    cli_print_json("set_lane_state", &result);
  } else {
    cli_print_line("%s  %s%s", lane, state,
                   result.outcome == FF_outcome_already_set ? " already" : "");
  }
  ff_clear(&result);
  return CLI_OK;
}

static int run_lanes(struct cli *cli, int argc, char **argv) {
  static const struct {
    const char *word, *state;
  } changes[] = {
      {"pause", "paused"}, {"resume", "active"}, {"drain", "draining"}, {"disable", "disabled"}};
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count == 0) {
    code = cli_open(cli, CLI_READ);
    return code == CLI_OK ? list_lanes(cli) : code;
  }
  if (cli->watch) return cli_usage(cli, "--watch works only when listing queues");
  for (size_t i = 0; i < CLI_COUNT(changes); i++) {
    if (strcmp(args.words[0], changes[i].word) != 0) continue;
    if (args.word_count != 2)
      return cli_usage(cli, "queues %s expects one queue name", changes[i].word);
    code = cli_open(cli, CLI_WRITE);
    return code == CLI_OK ? set_lane(cli, args.words[1], changes[i].state) : code;
  }
  return cli_usage(cli, "queues expects pause, resume, drain or disable, got '%s'", args.words[0]);
}

const struct cli_verb cli_verb_lanes = {
    .name = "queues",
    .alias = "lanes",
    .summary = "list queues, or pause, resume, drain or disable a queue",
    .usage = "queues [pause|resume|drain|disable QUEUE]",
    .examples = "ff queues\nff queues pause images",
    .notes =
        "  pause     Workers claim no runs from the queue. You can still submit.\n"
        "  drain     New runs are rejected. Workers finish the existing runs.\n"
        "  disable   Workers claim no runs, and new runs are rejected.\n"
        "  resume    The queue returns to normal.\n"
        "\n"
        "You can pause a queue before any run has been submitted to it.\n"
        "\n"
        "The table counts unfinished runs. WAITING are those that wait for a time, a\n"
        "signal or children. A + marks a lower bound.",
    .words = "pause resume drain disable",
    .run = run_lanes,
    .watches = true,
};
