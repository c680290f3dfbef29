/*
 * ff config and capabilities: what the store and the engine that has it are. Two columns, or the operation's
 * result as JSON.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"

#include <string.h>

static void add(struct cli_table *table, const char *name, struct ff_str value) {
  char text[1024];
  const char *cells[] = {name, value.len ? cli_line(value, text, sizeof(text)) : NULL};
  cli_table_add(table, cells);
}

static void add_pairs(struct cli_table *table, struct ff_pairs pairs) {
  char name[80];
  for (size_t i = 0; i < pairs.count; i++)
    add(table, cli_line(pairs.items[i].key, name, sizeof(name)), pairs.items[i].value);
}

/* A command line without words, then the store, then `show`. */
static int run_with(struct cli *cli, int argc, char **argv, int (*show)(struct cli *)) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count)
    return cli_usage(cli, "%s takes no arguments, got '%s'", cli->verb->name, args.words[0]);
  code = cli_open(cli, CLI_READ);
  return code == CLI_OK ? show(cli) : code;
}

/* ---- config ---- */

static void print_config(const struct cli *cli, const struct ff_read_config_result *config) {
  static const char *const headings[] = {"SETTING", "VALUE"};
  struct cli_table table;
  if (cli->format != CLI_TABLE) {
    cli_print_json("read_config", config);
    return;
  }
  cli_table_init(&table, headings, CLI_COUNT(headings));
  add_pairs(&table, config->config);
  cli_table_print(&table, stdout);
}

static int show_config(struct cli *cli) {
  struct ff_error error = {0};
  struct ff_read_config_args call = FF_ARGS(read_config);
  struct ff_read_config_result found;
  if (ff_read_config(cli->engine, &call, &found, &error) != FF_OK) return cli_fail(cli, &error);
  print_config(cli, &found);
  ff_clear(&found);
  return CLI_OK;
}

static int run_config(struct cli *cli, int argc, char **argv) {
  return run_with(cli, argc, argv, show_config);
}

const struct cli_verb cli_verb_config = {
    .name = "config",
    .summary = "show the settings of the store and the engine",
    .usage = "config",
    .examples = "ff config\nff config -o json | jq -r .config.retention_ms",
    .notes = "For a server, shows that server's settings. For a SQLite file, shows the\n"
             "settings that a program started in this environment would use.\n\n"
             "Retentions are saved in the store. To shorten one, run a command such as\n"
             "`ff call set_config name=FF_RETENTION_MS value=3600000`.",
    .run = run_config,
};

/* ---- capabilities ---- */

static int show_capabilities(struct cli *cli) {
  static const char *const headings[] = {"CAPABILITY", "VALUE"};
  struct ff_error error = {0};
  struct ff_capabilities_args call = FF_ARGS(capabilities);
  struct ff_capabilities_result found;
  struct cli_table table;
  if (ff_capabilities(cli->engine, &call, &found, &error) != FF_OK) return cli_fail(cli, &error);
  if (cli->format == CLI_TABLE) {
    cli_table_init(&table, headings, CLI_COUNT(headings));
    add(&table, "family", found.family);
    add(&table, "version", found.version);
    add(&table, "stage", found.stage);
    add_pairs(&table, found.supports);
    cli_table_print(&table, stdout);
  } else {
    cli_print_json("capabilities", &found);
  }
  ff_clear(&found);
  return CLI_OK;
}

static int run_capabilities(struct cli *cli, int argc, char **argv) {
  return run_with(cli, argc, argv, show_capabilities);
}

const struct cli_verb cli_verb_capabilities = {
    .name = "capabilities",
    .summary = "show which operations the engine supports",
    .usage = "capabilities",
    .examples = "ff capabilities --url http://127.0.0.1:9090",
    .notes = "To see the capabilities of workers, use `ff workers`.",
    .run = run_capabilities,
};
