/*
 * ff leases: who holds what, and which leases are over.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"
#include "select.h"

#include <inttypes.h>
#include <stdlib.h>

enum { SKEW_MS = 60000 }; /* between our clock and the store's */
enum { EXPIRED, ALL, LIMIT };
static const struct cli_option options[] = {
    [EXPIRED] = {"expired", 0, NULL, "list expired leases, oldest first"},
    [ALL] = {"all", 'a', NULL, "list all leases, not only the first 50"},
    [LIMIT] = {"limit", 'n', "N", "list at most N leases (default on a terminal: 50)"},
    {NULL, 0, NULL, NULL},
};

struct listing {
  struct cli *cli;
  struct cli_table table;
  struct cli_list list;
};

static void add(struct listing *l, const struct ff_expired_lease *lease) {
  char instance[272], until[32], attempt[16];
  if (l->cli->format != CLI_TABLE) {
    cli_list_item(&l->list, cli_described("list_expired_leases", "entries"), lease);
    return;
  }
  snprintf(attempt, sizeof(attempt), "%" PRIu32, lease->attempt_index + 1);
  const char *cells[] = {lease->execution_id.text,
                         cli_line(lease->worker_instance_id, instance, sizeof(instance)),
                         cli_time_text(lease->expires_at_ms, until), attempt};
  cli_table_add(&l->table, cells);
}

/* Nobody has marked it as expired. */
static bool is_held(const struct cli *cli, const struct ff_expired_lease *lease) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(lease->execution_id.text);
  if (ff_describe_execution(cli->engine, &args, &found, NULL) != FF_OK) return false;
  bool held = found.outcome != FF_outcome_none && found.execution.leased;
  ff_clear(&found);
  return held;
}

/* Those that are over at `as_of`, 0 = now. *too_many: so much else falls due until then that the engine gives up. */
static int list_over(struct listing *l, int64_t as_of, int64_t limit, bool *more, bool *too_many) {
  struct ff_error error = {0};
  struct ff_list_expired_leases_args call = FF_ARGS(list_expired_leases);
  struct ff_lease_cursor after = {0};
  int64_t now = cli_now_ms();
  call.namespace_ = ff_text(l->cli->namespace_);
  call.as_of = as_of;
  do {
    struct ff_list_expired_leases_result page;
    call.limit = limit < 1000 ? (uint32_t)limit : 1000;
    call.after_expires_at_ms = after.expires_at_ms;
    call.after_execution_id = ff_text(after.execution_id.text);
    if (ff_list_expired_leases(l->cli->engine, &call, &page, &error) != FF_OK) {
      *too_many = error.code == FF_CODE_resource_exhausted && !after.expires_at_ms;
      return *too_many ? CLI_OK : cli_fail(l->cli, &error);
    }
    for (size_t i = 0; i < page.entries.count; i++) {
      const struct ff_expired_lease *lease = &page.entries.items[i];
      if (as_of && lease->expires_at_ms < now + SKEW_MS && !is_held(l->cli, lease)) continue;
      add(l, lease);
      limit--;
    }
    after = page.cursor;
    ff_clear(&page);
  } while (after.expires_at_ms && limit > 0);
  *more = after.expires_at_ms != 0;
  return CLI_OK;
}

/* One that is over but not marked yet is still held as far as anybody knows. */
static bool add_held(void *user, const struct ff_execution *e) {
  struct ff_expired_lease lease = {.execution_id = e->execution_id,
                                   .lease_id = e->lease_id,
                                   .lease_epoch = e->current_lease_epoch,
                                   .worker_instance_id = e->worker_instance_id,
                                   .expires_at_ms = e->lease_expires_at,
                                   .attempt_index = e->current_attempt_index};
  if (e->leased) add(user, &lease);
  return true;
}

static int list_active(struct listing *l, int64_t limit, bool *more) {
  struct cli_selection selection = {.args = FF_ARGS(query_executions)};
  char *next = NULL;
  selection.args.public_state = ff_text("active");
  int code = cli_select(l->cli, &selection, limit, add_held, l, &next);
  *more = next != NULL;
  free(next);
  return code;
}

/* What falls due has an index with all leases in it, most of them at its beginning; with too much behind them what runs
 * is read instead. */
static int list_held(struct listing *l, int64_t limit, bool *more) {
  bool too_many = false;
  int code = list_over(l, INT64_MAX, limit, more, &too_many);
  return too_many ? list_active(l, limit, more) : code;
}

static int list_expired(struct listing *l, int64_t limit, bool *more) {
  bool too_many = false;
  int code = list_over(l, 0, limit, more, &too_many);
  return too_many ? cli_error(CLI_UNREACHABLE, "cannot list expired leases because too many other "
                                               "timers are due; try again later")
                  : code;
}

static int list_leases(struct cli *cli, bool expired, int64_t limit) {
  static const char *const headings[] = {"RUN", "INSTANCE", "EXPIRES", "ATTEMPT"};
  struct listing l = {.cli = cli};
  bool more = false;
  if (cli->format == CLI_TABLE) cli_table_init(&l.table, headings, CLI_COUNT(headings));
  else cli_list_begin(&l.list, cli);
  int code = (expired ? list_expired : list_held)(&l, limit, &more);
  cli_end_rows(cli, code, &l.table, &l.list, "leases");
  if (code == CLI_OK && more)
    cli_partial(cli, limit != CLI_LIMIT,
                "ff: note: there may be more leases; use --all or --limit N");
  return code;
}

static int run_leases(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  int64_t limit = cli_default_limit(cli);
  bool expired = false;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == EXPIRED) expired = true;
    else if (option == ALL) limit = INT64_MAX;
    else if (!cli_parse_number(args.value, 1, INT64_MAX, &limit))
      return cli_usage(cli, "--limit expects a number of at least 1, got '%s'", args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count) return cli_usage(cli, "leases takes only options, got '%s'", args.words[0]);
  int code = cli_open(cli, CLI_READ);
  return code == CLI_OK ? list_leases(cli, expired, limit) : code;
}

const struct cli_verb cli_verb_leases = {
    .name = "leases",
    .summary = "list which worker holds each running run",
    .usage = "leases [--expired] [--all | --limit N]",
    .examples = "ff leases\n"
                "ff leases --expired --all -o jsonl | wc -l",
    .notes = "A lease expires if its worker does not renew it in time. The run then becomes\n"
             "available to other workers automatically, and `ff why RUN` shows when.",
    .options = options,
    .run = run_leases,
    .watches = true,
};
