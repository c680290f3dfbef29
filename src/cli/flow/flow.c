/*
 * ff flow: running a flow file, and the flows of a store: made, listed, drawn, described, cancelled.
 */
#include "cli/args.h"
#include "build.h"
#include "run.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { ALL = RUN_OPTION_COUNT, LIMIT, POLICY, REASON, WAIT, KEY, DRY_RUN, WATCH, ID, DOT };
static const struct cli_option options[] = {
    [RUN_JOBS] = {"jobs", 'j', "N", "run: number of concurrent steps (default: one per CPU)"},
    [RUN_RETRY_FAILED] = {"retry-failed", 0, NULL,
                          "run: also retry failed and skipped steps"},
    [RUN_LEASE] = {"lease", 0, "DURATION",
                   "run: how long a lease lasts unless renewed (default: 15s)"},
    [RUN_RETRIES_OPTION] = {"retries", 0, "N",
                            "run: retries for steps that set none (default: 2)"},
    [RUN_CAPABILITY] = {"capability", 'c', "NAMES",
                        "run: capabilities of this worker, separated by commas"},
    [RUN_CONSOLE] = {"console", 0, NULL, "run: serve the web console while running"},
    [RUN_SHELL] = {"shell", 0, "SHELL", "run: the shell (default: bash -e -o pipefail)"},
    [ALL] = {"all", 'a', NULL, "list, members, edges: show all rows"},
    [LIMIT] = {"limit", 'n', "N", "list, members, edges: maximum rows (50 on a terminal)"},
    [POLICY] = {"policy", 'p', "POLICY",
                "cancel: cancel_all (default), cancel_pending or flow_only"},
    [REASON] = {"reason", 0, "TEXT", "cancel: the reason to record on the flow and its runs"},
    [WAIT] = {"wait", 'w', NULL, "cancel: wait until the cancelled runs have finished"},
    [KEY] = {"key", 'k', "TEXT", "run, show: use a separate flow for this key, such as a date"},
    [DRY_RUN] = {"dry-run", 0, NULL, "run: check the file and show its graph without running it"},
    [WATCH] = {"watch", 0, NULL, "show: refresh until the flow finishes"},
    [ID] = {"id", 0, "FLOW", "create: use this flow ID instead of generating one"},
    [DOT] = {"dot", 0, NULL, "graph: print in Graphviz DOT format"},
    {NULL, 0, NULL, NULL},
};

struct wishes {
  int64_t limit;
  const char *policy, *reason, *id;
  bool wait, dry_run, watch;
  struct run run; /* of `flow run`; its key is that of `flow show` too */
};

/* ---- list ---- */

struct listing {
  struct cli *cli;
  bool limited; /* by who asked */
  struct cli_table table;
  struct cli_list list;
};

static void begin(struct listing *l, const char *const *headings, size_t count) {
  if (l->cli->format == CLI_TABLE) cli_table_init(&l->table, headings, count);
  else cli_list_begin(&l->list, l->cli);
}

static int end(struct listing *l, int code, bool more, const char *what) {
  cli_end_rows(l->cli, code, &l->table, &l->list, what);
  if (code == CLI_OK && more)
    cli_partial(l->cli, l->limited, "ff: note: more rows exist; use --all or --limit N");
  return code;
}

static void add_flow(struct listing *l, const struct ff_flow_entry *f) {
  if (l->cli->format != CLI_TABLE) {
    cli_list_item(&l->list, cli_described("list_flows", "flows"), f);
    return;
  }
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result found = {0};
  char name[300], created[32];
  args.flow_id = ff_text(f->flow_id.text);
  bool known = ff_describe_flow(l->cli->engine, &args, &found, NULL) == FF_OK &&
               found.outcome != FF_outcome_none;
  const char *cells[] = {cli_line(found.flow.flow_kind, name, sizeof(name)),
                         known ? ff_word(FF_WORD_flow_public_state, found.flow.public_flow_state)
                               : ff_word(FF_WORD_flow_status, f->status),
                         f->flow_id.text, cli_time_text(f->created_at, created)};
  cli_table_add(&l->table, cells);
  ff_clear(&found);
}

/* The newest first: ids say nothing to people. */
static int list_flows(struct cli *cli, int64_t limit) {
  static const char *const headings[] = {"NAME", "STATUS", "FLOW", "CREATED"};
  struct listing l = {.cli = cli, .limited = limit != CLI_LIMIT};
  struct ff_error error = {0};
  struct ff_list_flows_args call = FF_ARGS(list_flows);
  char cursor[FF_ID_MAX + 24] = "";
  int code = CLI_OK;
  call.newest_first = true;
  begin(&l, headings, CLI_COUNT(headings));
  do {
    struct ff_list_flows_result page;
    call.limit = limit < 1000 ? (uint32_t)limit : 1000;
    call.cursor = ff_text(cursor);
    if (ff_list_flows(cli->engine, &call, &page, &error) != FF_OK) {
      code = cli_fail(cli, &error);
      break;
    }
    for (size_t i = 0; i < page.flows.count; i++) add_flow(&l, &page.flows.items[i]);
    limit -= (int64_t)page.flows.count;
    cli_str(page.next_cursor, cursor, sizeof(cursor));
    ff_clear(&page);
  } while (cursor[0] && limit > 0);
  return end(&l, code, cursor[0] != '\0', "flows");
}

/* ---- describe ---- */

static void print_flow(const struct ff_flow *f) {
  char kind[300], namespace_[300], created[32], reason[300];
  printf("flow       %s\n", f->flow_id.text);
  printf("state      %s\n", ff_word(FF_WORD_flow_public_state, f->public_flow_state));
  printf("name       %s\n", cli_line(f->flow_kind, kind, sizeof(kind)));
  printf("namespace  %s\n", cli_line(f->namespace_, namespace_, sizeof(namespace_)));
  printf("created    %s\n", cli_time_text(f->created_at, created));
  printf("runs       %" PRIu32 ": %" PRIu32 " unfinished, %" PRIu32 " completed, %" PRIu32
         " failed, %" PRIu32 " cancelled, %" PRIu32 " expired, %" PRIu32 " skipped\n",
         f->node_count, f->members_alive, f->members_completed, f->members_failed,
         f->members_cancelled, f->members_expired, f->members_skipped);
  printf("edges      %" PRIu32 ", revision %" PRIu64 "\n", f->edge_count, f->graph_revision);
  if (f->cancelled_at)
    printf("cancelled  %s, %s%s%s\n", cli_time_text(f->cancelled_at, created),
           ff_word(FF_WORD_flow_cancel_policy, f->cancellation_policy),
           f->cancel_reason.len ? ": " : "",
           cli_line(cli_reason(f->cancel_reason), reason, sizeof(reason)));
  for (size_t i = 0; i < f->tags.count; i++) {
    char key[300], value[300];
    printf("tag        %s=%s\n", cli_line(f->tags.items[i].key, key, sizeof(key)),
           cli_line(f->tags.items[i].value, value, sizeof(value)));
  }
}

static int describe_flow(struct cli *cli, const char *id) {
  struct ff_describe_flow_result found;
  int code = cli_flow_find(cli, id, &found);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_TABLE) {
    print_flow(&found.flow);
  } else {
    cli_json_struct(stdout, cli_described("describe_flow", "flow"), &found.flow);
    putchar('\n');
  }
  ff_clear(&found);
  return CLI_OK;
}

/* ---- members ---- */

static void add_member(struct listing *l, const struct ff_flow_member *m) {
  char seq[16];
  if (l->cli->format != CLI_TABLE) {
    cli_list_item(&l->list, cli_described("list_flow_members", "members"), m);
    return;
  }
  snprintf(seq, sizeof(seq), "%" PRIu32, m->seq);
  const char *outcome = m->last_outcome == FF_terminal_outcome_none
                            ? "unfinished"
                            : ff_word(FF_WORD_terminal_outcome, m->last_outcome);
  const char *cells[] = {m->execution_id.text, seq, outcome};
  cli_table_add(&l->table, cells);
}

static int list_members(struct cli *cli, const char *id, int64_t limit) {
  static const char *const headings[] = {"RUN", "SEQ", "OUTCOME"};
  struct listing l = {.cli = cli, .limited = limit != CLI_LIMIT};
  struct ff_error error = {0};
  struct ff_list_flow_members_args call = FF_ARGS(list_flow_members);
  struct ff_id cursor = {{0}};
  int code = cli_flow_check(cli, id);
  if (code != CLI_OK) return code;
  call.flow_id = ff_text(id);
  begin(&l, headings, CLI_COUNT(headings));
  do {
    struct ff_list_flow_members_result page;
    call.limit = limit < 1000 ? (uint32_t)limit : 1000;
    call.cursor = ff_text(cursor.text);
    if (ff_list_flow_members(cli->engine, &call, &page, &error) != FF_OK) {
      code = cli_fail_about(cli, id, &error);
      break;
    }
    for (size_t i = 0; i < page.members.count; i++) add_member(&l, &page.members.items[i]);
    limit -= (int64_t)page.members.count;
    cli_str(page.next_cursor, cursor.text, sizeof(cursor.text));
    ff_clear(&page);
  } while (cursor.text[0] && limit > 0);
  return end(&l, code, cursor.text[0] != '\0', "members");
}

/* ---- edges ---- */

static void add_edge(struct listing *l, const struct ff_edge *e) {
  if (l->cli->format != CLI_TABLE) {
    cli_list_item(&l->list, cli_described("list_edges", "edges"), e);
    return;
  }
  const char *cells[] = {e->upstream_execution_id.text, e->downstream_execution_id.text,
                         ff_word(FF_WORD_edge_state, e->edge_state)};
  cli_table_add(&l->table, cells);
}

static int list_edges(struct cli *cli, const char *id, int64_t limit) {
  static const char *const headings[] = {"UPSTREAM", "DOWNSTREAM", "STATE"};
  struct listing l = {.cli = cli, .limited = limit != CLI_LIMIT};
  struct ff_error error = {0};
  struct ff_list_edges_args call = FF_ARGS(list_edges);
  struct ff_id cursor = {{0}};
  bool more = false;
  int code = cli_flow_check(cli, id);
  if (code != CLI_OK) return code;
  call.flow_id = ff_text(id);
  begin(&l, headings, CLI_COUNT(headings));
  do {
    struct ff_list_edges_result page;
    call.cursor = ff_text(cursor.text);
    if (ff_list_edges(cli->engine, &call, &page, &error) != FF_OK) {
      code = cli_fail_about(cli, id, &error);
      break;
    }
    size_t count = page.edges.count;
    if ((int64_t)count > limit) count = (size_t)limit; /* its pages have a size of their own */
    for (size_t i = 0; i < count; i++) add_edge(&l, &page.edges.items[i]);
    limit -= (int64_t)count;
    more = page.edges.count > count || page.next_cursor.len;
    cli_str(page.next_cursor, cursor.text, sizeof(cursor.text));
    ff_clear(&page);
  } while (cursor.text[0] && limit > 0);
  return end(&l, code, more, "edges");
}

/* ---- cancel ---- */

static int cancel_flow(struct cli *cli, const char *id, const struct wishes *w) {
  struct ff_error error = {0};
  struct ff_cancel_flow_args call = FF_ARGS(cancel_flow);
  struct ff_cancel_flow_result result;
  call.flow_id = ff_text(id);
  call.cancellation_policy = ff_text(w->policy);
  call.reason = ff_text(w->reason);
  call.wait = w->wait ? FF_flow_wait_wait_indefinite : FF_flow_wait_no_wait;
  if (ff_cancel_flow(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (cli->format != CLI_TABLE) {
    cli_print_json("cancel_flow", &result);
  } else {
    printf("%s  %s, %s\n", id, ff_word(FF_WORD_outcome, result.outcome),
           ff_word(FF_WORD_flow_cancel_policy, result.cancellation_policy));
    for (size_t i = 0; i < result.failed_member_execution_ids.count; i++)
      printf("%s  cannot be cancelled: its record is corrupt\n",
             cli_id(result.failed_member_execution_ids.items[i].execution_id.text,
                    (char[FF_ID_MAX]){0}));
  }
  ff_clear(&result);
  return CLI_OK;
}

static int run_words(struct cli *cli, const struct cli_args *args, struct wishes *w) {
  static const char expected[] =
      "run, show, graph, create, list, describe, members, edges, tag or cancel";
  if (args->word_count == 0) return cli_usage(cli, "flow expects %s", expected);
  const char *what = args->words[0], *which = args->word_count > 1 ? args->words[1] : "";
  bool list = strcmp(what, "list") == 0, cancel = strcmp(what, "cancel") == 0;
  bool describe = strcmp(what, "describe") == 0, members = strcmp(what, "members") == 0;
  bool run = strcmp(what, "run") == 0, graph = strcmp(what, "graph") == 0;
  bool show = graph || strcmp(what, "show") == 0;
  bool edges = strcmp(what, "edges") == 0;
  if (cli->format == CLI_DOT && !graph) return cli_usage(cli, "--dot applies only to flow graph");
  if (strcmp(what, "create") == 0 && args->word_count < 3)
    return cli_flow_create(cli, *which ? which : "ff-flow", w->id);
  if (strcmp(what, "tag") == 0 && args->word_count > 1)
    return cli_tags(cli, true, which, args->words + 2, args->word_count - 2);
  if (!list && !cancel && !describe && !members && !edges && !run && !show)
    return cli_usage(cli, "flow expects %s, got '%s'", expected, what);
  if (list && args->word_count != 1) return cli_usage(cli, "flow list takes no arguments");
  if (!list && args->word_count != 2)
    return cli_usage(cli, "flow %s expects one %s", what, run ? "flow file" : "FLOW");
  if (run) return cli_flow_run(&w->run, which, w->dry_run);
  if (show) return cli_flow_show_named(cli, which, w->run.flow_key, w->watch);
  int code = cli_open_of(cli, cancel ? CLI_WRITE : CLI_READ, list ? NULL : which);
  if (code != CLI_OK) return code;
  if (list) return list_flows(cli, w->limit);
  if (cancel) return cancel_flow(cli, which, w);
  if (edges) return list_edges(cli, which, w->limit);
  return describe ? describe_flow(cli, which) : list_members(cli, which, w->limit);
}

static int take_option(struct cli *cli, int option, const char *value, struct wishes *w) {
  switch (option) {
  case ALL: w->limit = INT64_MAX; return CLI_OK;
  case POLICY: w->policy = value; return CLI_OK;
  case REASON: w->reason = value; return CLI_OK;
  case WAIT: w->wait = true; return CLI_OK;
  case KEY: w->run.flow_key = value; return CLI_OK;
  case DRY_RUN: w->dry_run = true; return CLI_OK;
  case WATCH: w->watch = true; return CLI_OK;
  case ID: w->id = value; return CLI_OK;
  case DOT: cli->format = CLI_DOT; return CLI_OK;
  case LIMIT:
    return cli_parse_number(value, 1, INT64_MAX, &w->limit)
               ? CLI_OK
               : cli_usage(cli, "--limit expects a positive number, got '%s'", value);
  default: return run_take_option(&w->run, (enum run_option)option, value);
  }
}

static int run_flow(struct cli *cli, int argc, char **argv) {
  struct wishes wishes = {
      .limit = cli_default_limit(cli), .policy = "cancel_all", .reason = "", .run = run_new(cli)};
  struct cli_args args;
  int option, code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0)
    code = take_option(cli, option, args.value, &wishes);
  if (code == CLI_OK && option != CLI_ARGS_END) code = cli_args_stop(option);
  else if (code == CLI_OK) code = run_words(cli, &args, &wishes);
  cli_close(cli);
  run_fini(&wishes.run);
  return code;
}

const struct cli_verb cli_verb_flow = {
    .name = "flow",
    .summary = "run a flow file, or create, inspect and cancel flows",
    .usage = "flow run FILE | show|graph FILE|FLOW | list | describe FLOW | members FLOW\n"
             "       | cancel FLOW | create [NAME] | edges FLOW | tag FLOW [KEY | KEY=VALUE...]",
    .examples = "ff flow run release.yaml             if interrupted, run it again to resume\n"
                "ff flow run release.yaml --dry-run   check the file and show its graph\n"
                "ff flow show release.yaml --watch    follow the state of each step\n"
                "ff flow graph release.yaml --dot | dot -Tsvg > release.svg\n"
                "ff flow run nightly.yaml --key 2026-12-18\n"
                "ff flow list --all\n"
                "ff flow create nightly               create an empty flow; see ff help edge\n"
                "ff flow tag 018bcfe5-7b88-7000-800f-34e65c2b3150 app.owner=ann\n"
                "ff flow cancel 018bcfe5-7b88-7000-800f-34e65c2b3150 --wait",
    .notes = "A flow is a graph of runs with dependencies. A flow file describes one in YAML, or\n"
             "in JSON if the file name ends with .json:\n"
             "\n"
             "  steps:\n"
             "    count:\n"
             "      matrix: {file: [a.txt, b.txt]}\n"
             "      run: wc -l < \"$file\"\n"
             "    total:\n"
             "      needs: count\n"
             "      run: awk '{n += $1} END {print n}' \"$FF_RESULTS/count\"\n"
             "    ok:\n"
             "      needs: total\n"
             "      approve: Publish the total?\n"
             "    publish:\n"
             "      needs: [total, ok]\n"
             "      run: cp \"$FF_RESULTS/total\" published\n"
             "\n"
             "See doc/guides/flow-files.md for the format. Steps run in bash -e, so a failed\n"
             "command fails the step. Bash ignores a failure of a in \"a && b\" unless that is\n"
             "the last line, so put a and b on separate lines. Exit statuses are as in ff run.\n"
             "\n"
             "After an edit, the completed steps are kept unless their command, env or inputs\n"
             "have changed. A new --key runs every step. Without --url, run and show use\n"
             ".flowfabric/flowfabric.db in this directory.\n"
             "\n"
             "Cancelling stops the flow from accepting new runs. In addition, cancel_all cancels\n"
             "all of its runs, cancel_pending cancels the runs that are not running, and\n"
             "flow_only cancels none.",
    .options = options,
    .words = "run show graph create list describe members edges tag cancel",
    .run = run_flow,
};
