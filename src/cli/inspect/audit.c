/*
 * ff audit: lists the stored audit entries.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

enum { PAGE_MAX = 1000, TEXT_BYTES = 400 };

enum { RUN, ACTOR, LIMIT, ALL };
static const struct cli_option options[] = {
    [RUN] = {"run", 0, "RUN", "list only the entries of this run"},
    [ACTOR] = {"actor", 0, "ACTOR", "list only the entries of this actor"},
    [LIMIT] = {"limit", 'n', "N", "show at most N entries (default on a terminal: 50)"},
    [ALL] = {"all", 0, NULL, "show all entries"},
    {NULL, 0, NULL, NULL},
};

static const char *format_details(struct ff_pairs details, char out[TEXT_BYTES]) {
  char joined[TEXT_BYTES] = "";
  size_t len = 0;
  for (size_t i = 0; i < details.count && len < sizeof joined; i++)
    len += (size_t)snprintf(joined + len, sizeof joined - len, "%s" TEXT_FMT "=" TEXT_FMT,
                            i ? " " : "", TEXT_ARG(details.items[i].key),
                            TEXT_ARG(details.items[i].value));
  return len ? cli_line(ff_text(joined), out, TEXT_BYTES) : NULL;
}

static void add_row(struct cli_table *table, const struct ff_audit_entry *entry) {
  char time[32];
  char actor[TEXT_BYTES];
  char action[TEXT_BYTES];
  char subject[TEXT_BYTES];
  char details[TEXT_BYTES];
  const char *cells[] = {
      cli_time_text(entry->at, time), cli_line(entry->actor, actor, sizeof actor),
      cli_line(entry->action, action, sizeof action),
      entry->subject.len ? cli_line(entry->subject, subject, sizeof subject) : NULL,
      format_details(entry->details, details)};
  cli_table_add(table, cells);
}

/* The output begins with the first entry, so that an error prints no empty list. */
struct output {
  struct cli_table table;
  struct cli_list list;
  int64_t count;
};

static void add_entry(const struct cli *cli, struct output *out,
                      const struct ff_audit_entry *entry) {
  static const char *const headings[] = {"TIME", "ACTOR", "ACTION", "SUBJECT", "DETAILS"};
  if (cli->format == CLI_TABLE) {
    if (!out->count) cli_table_init(&out->table, headings, CLI_COUNT(headings));
    add_row(&out->table, entry);
  } else {
    if (!out->count) cli_list_begin(&out->list, cli);
    cli_list_item(&out->list, cli_described("list_audit_entries", "entries"), entry);
  }
  out->count++;
}

static void end_output(const struct cli *cli, struct output *out) {
  if (cli->format != CLI_TABLE) {
    if (!out->count) cli_list_begin(&out->list, cli);
    cli_list_end(&out->list);
  } else if (out->count) {
    cli_table_print(&out->table, stdout);
  } else {
    cli_none(cli, "audit entries");
  }
}

static int list_entries(struct cli *cli, struct ff_list_audit_entries_args call, int64_t limit) {
  struct output out = {0};
  char cursor[FF_ID_MAX];
  do {
    struct ff_list_audit_entries_result page;
    struct ff_error error = {0};
    call.limit = limit - out.count < PAGE_MAX ? (uint32_t)(limit - out.count) : PAGE_MAX;
    if (ff_list_audit_entries(cli->engine, &call, &page, &error) != FF_OK) {
      if (out.count) end_output(cli, &out);
      return cli_fail(cli, &error);
    }
    for (size_t i = 0; i < page.entries.count; i++) add_entry(cli, &out, &page.entries.items[i]);
    call.cursor = ff_text(cli_str(page.next_cursor, cursor, sizeof cursor));
    ff_clear(&page);
  } while (call.cursor.len && out.count < limit);
  end_output(cli, &out);
  if (call.cursor.len)
    cli_partial(cli, limit != CLI_LIMIT, "ff: note: there are more entries; use --all");
  return CLI_OK;
}

static int run_audit(struct cli *cli, int argc, char **argv) {
  struct ff_list_audit_entries_args call = FF_ARGS(list_audit_entries);
  struct cli_args args;
  const char *run = NULL;
  int64_t limit = cli_default_limit(cli);
  int option = 0;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == RUN) run = args.value;
    else if (option == ACTOR) call.actor = ff_text(args.value);
    else if (option == ALL) limit = INT64_MAX;
    else if (!cli_parse_number(args.value, 1, INT32_MAX, &limit))
      return cli_usage(cli, "--limit expects a positive number, got '%s'", args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count)
    return cli_usage(cli, "unexpected argument '%s'; to select a run, use --run", args.words[0]);
  int code = run ? cli_open_execution(cli, CLI_READ, &run) : cli_open(cli, CLI_READ);
  if (code != CLI_OK) return code;
  call.execution_id = ff_text(run);
  return list_entries(cli, call, limit);
}

const struct cli_verb cli_verb_audit = {
    .name = "audit",
    .summary = "list changes and the users or tokens that made them",
    .usage = "audit [OPTIONS]",
    .examples =
        "ff audit\n"
        "ff audit --run RUN\n"
        "ff audit --actor user:ada@example.com --all -o jsonl",
    .notes =
        "Lists approvals, signals, cancellations, retries and configuration changes,\n"
        "newest first. Entries are stored for 90 days by default, even if their run is\n"
        "deleted. Select a deleted run by its full ID.\n"
        "\n"
        "On a server, this command needs the scope admin. Denied and failed requests\n"
        "appear only in the server's log.",
    .options = options,
    .run = run_audit,
};
