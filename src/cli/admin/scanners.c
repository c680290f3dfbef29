/*
 * ff scanners: what the background scanners of the process that has the store did, and running one now.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"

#include <inttypes.h>
#include <string.h>

static void add(struct cli_table *table, const struct ff_scanner *s) {
  char name[80], every[32], cycles[24], processed[24], errors[24], last[32];
  snprintf(cycles, sizeof(cycles), "%" PRIu64, s->cycles);
  snprintf(processed, sizeof(processed), "%" PRIu64, s->processed);
  snprintf(errors, sizeof(errors), "%" PRIu64, s->errors);
  const char *cells[] = {cli_line(s->name, name, sizeof(name)),
                         s->interval_ms ? cli_span_text((int64_t)s->interval_ms, every) : "never",
                         cycles,
                         processed,
                         errors,
                         s->last_started_at ? cli_time_text(s->last_started_at, last) : NULL};
  cli_table_add(table, cells);
}

static int list_scanners(struct cli *cli) {
  static const char *const headings[] = {"SCANNER",   "INTERVAL", "CYCLES",
                                         "PROCESSED", "ERRORS",   "LAST RUN"};
  struct ff_error error = {0};
  struct ff_list_scanners_args call = FF_ARGS(list_scanners);
  struct ff_list_scanners_result found;
  struct cli_table table;
  struct cli_list list;
  if (ff_list_scanners(cli->engine, &call, &found, &error) != FF_OK) return cli_fail(cli, &error);
  const struct ff_scanner *items = found.scanners.items;
  if (cli->format == CLI_TABLE) {
    cli_table_init(&table, headings, CLI_COUNT(headings));
    for (size_t i = 0; i < found.scanners.count; i++) add(&table, &items[i]);
    cli_table_print(&table, stdout);
  } else {
    cli_list_begin(&list, cli);
    for (size_t i = 0; i < found.scanners.count; i++)
      cli_list_item(&list, cli_described("list_scanners", "scanners"), &items[i]);
    cli_list_end(&list);
  }
  ff_clear(&found);
  return CLI_OK;
}

static int run_scanner(struct cli *cli, const char *name) {
  struct ff_error error = {0};
  struct ff_run_scanner_args call = FF_ARGS(run_scanner);
  struct ff_run_scanner_result result;
  call.name = ff_text(name);
  if (ff_run_scanner(cli->engine, &call, &result, &error) != FF_OK) return cli_fail(cli, &error);
  if (cli->format == CLI_TABLE) {
    printf("%" PRIu32 " done, %" PRIu32 " errors\n", result.processed, result.errors);
  } else {
    cli_print_json("run_scanner", &result);
  }
  int code = result.errors ? CLI_REFUSED : CLI_OK;
  ff_clear(&result);
  return code;
}

static int run_scanners(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  bool runs = args.word_count == 2 && strcmp(args.words[0], "run") == 0;
  if (args.word_count && !runs)
    return cli_usage(cli, "scanners expects either no arguments or `run NAME`");
  if (runs && cli->watch) return cli_usage(cli, "--watch works only when listing scanners");
  code = cli_open(cli, runs ? CLI_WRITE : CLI_READ);
  if (code != CLI_OK) return code;
  return runs ? run_scanner(cli, args.words[1]) : list_scanners(cli);
}

const struct cli_verb cli_verb_scanners = {
    .name = "scanners",
    .summary = "list the background scanners, or run a scanner now",
    .usage = "scanners [run NAME]",
    .examples = "ff scanners --url http://127.0.0.1:9090\nff scanners run lease_expiry",
    .notes = "The counters start at zero when the process that has the store open starts.\n"
             "They are all zero for a SQLite file that no process has open. Work that\n"
             "becomes due does not wait for a scanner.\n"
             "\n"
             "`scanners run` exits with 1 if the scanner reports errors.",
    .words = "run",
    .run = run_scanners,
    .watches = true,
};
