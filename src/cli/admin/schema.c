/*
 * ff schema: shows a store's format and the programs that are connected to it, and upgrades the store.
 */
#include "cli/args.h"
#include "cli/connect/store.h"
#include "cli/output/out.h"

#include <stdlib.h>
#include <string.h>

enum { OPTION_CHECK, OPTION_FORCE };
static const struct cli_option schema_options[] = {
    {"check", 0, NULL, "check compatibility without changing the store"},
    {"force", 0, NULL, "upgrade even if older engines are connected"},
    {NULL, 0, NULL, NULL},
};

/* The output: two tables, or one JSON object. */
struct status {
  struct cli *cli;
  struct cli_table table;
  uint32_t count, leave; /* all programs, and those that an upgrade stops */
};

static void print_pair(struct status *s, struct ff_pair pair) {
  char name[80], value[1024];
  if (s->cli->format == CLI_TABLE) {
    const char *cells[] = {cli_line(pair.key, name, sizeof(name)),
                           cli_line(pair.value, value, sizeof(value))};
    cli_table_add(&s->table, cells);
    return;
  }
  fputs(s->count++ ? "," : "\"config\":{", stdout);
  cli_json_text(stdout, pair.key.ptr, pair.key.len);
  putchar(':');
  cli_json_text(stdout, pair.value.ptr, pair.value.len);
}

/* The schema is known to be compatible, because the engine would not have opened otherwise. */
static int show_formats(struct cli *cli) {
  static const char *const headings[] = {"SETTING", "VALUE"};
  static const char *const names[] = {"schema_generation", "schema_newest", "schema_raised",
                                      "store_version", "version"};
  struct status s = {.cli = cli};
  struct ff_error error = {0};
  struct ff_read_config_args call = FF_ARGS(read_config);
  struct ff_read_config_result found;
  if (ff_read_config(cli->engine, &call, &found, &error) != FF_OK) return cli_fail(cli, &error);
  if (cli->format == CLI_TABLE) cli_table_init(&s.table, headings, CLI_COUNT(headings));
  for (size_t k = 0; k < CLI_COUNT(names); k++)
    for (size_t i = 0; i < found.config.count; i++)
      if (text_equal(found.config.items[i].key, ff_text(names[k])))
        print_pair(&s, found.config.items[i]);
  if (cli->format == CLI_TABLE) cli_table_print(&s.table, stdout);
  else putchar('}');
  ff_clear(&found);
  return CLI_OK;
}

static bool is_raised(struct cli *cli) {
  struct ff_read_config_args call = FF_ARGS(read_config);
  struct ff_read_config_result found;
  bool raised = false;
  if (ff_read_config(cli->engine, &call, &found, NULL) != FF_OK) return false;
  for (size_t i = 0; i < found.config.count; i++)
    if (text_equal(found.config.items[i].key, ff_text("schema_raised")))
      raised = text_equal(found.config.items[i].value, ff_text("yes"));
  ff_clear(&found);
  return raised;
}

/* ---- the programs on a shared store, and how an upgrade affects them ---- */

static void print_program(const struct ff_program *p, bool first) {
  const char *const texts[][2] = {
      {"version", p->version}, {"address", p->address}, {"name", p->name}};
  printf("%s{\"format\":%u,\"connections\":%u,\"stays\":%s", first ? "" : ",", p->format,
         p->connections, p->stays ? "true" : "false");
  for (size_t i = 0; i < CLI_COUNT(texts); i++) {
    printf(",\"%s\":", texts[i][0]);
    cli_json_text(stdout, texts[i][1], strlen(texts[i][1]));
  }
  putchar('}');
}

static void add_program(void *user, const struct ff_program *p) {
  struct status *s = user;
  char connections[16], format[16];
  snprintf(connections, sizeof(connections), "%u", p->connections);
  snprintf(format, sizeof(format), "%u", p->format);
  const char *cells[] = {p->version[0] ? p->version : "earlier",
                         p->format ? format : NULL,
                         p->address[0] ? p->address : NULL,
                         p->name[0] ? p->name : NULL,
                         connections,
                         p->stays ? "keeps running" : "must stop first"};
  if (s->cli->format == CLI_TABLE) cli_table_add(&s->table, cells);
  else print_program(p, !s->count);
  s->count++;
  s->leave += !p->stays;
}

static int show_programs(struct cli *cli, bool opened) {
  static const char *const headings[] = {"VERSION", "FORMAT",      "ADDRESS",
                                         "NAME",    "CONNECTIONS", "ON UPGRADE"};
  struct ff_error error = {0};
  struct status s = {.cli = cli};
  if (cli->format == CLI_TABLE) cli_table_init(&s.table, headings, CLI_COUNT(headings));
  else fputs("\"programs\":[", stdout);
  enum ff_rc rc = ff_programs(cli_timed_url(cli, cli->url), add_program, &s, &error);
  if (cli->format != CLI_TABLE) putchar(']');
  else if (s.count) cli_table_print(&s.table, stdout);
  else cli_table_fini(&s.table);
  if (rc != FF_OK) return cli_fail(cli, &error);
  if (!s.count) cli_note(cli, "ff: note: no programs are connected to this store");
  if (opened && is_raised(cli)) return CLI_OK;
  if (s.leave)
    cli_note(cli,
             "ff: note: %u of %u connected programs must stop before you run `ff schema upgrade`",
             s.leave, s.count);
  else if (opened)
    cli_note(cli,
             "ff: note: no older engine is connected, so it is safe to run `ff schema "
             "upgrade`; you can't roll back afterwards");
  return CLI_OK;
}

/* Lists the programs even if the store failed to open because its format is incompatible. */
static int show_schema(struct cli *cli, int opened, bool programs) {
  bool json = cli->format != CLI_TABLE;
  if (json && (opened == CLI_OK || programs)) putchar('{');
  int code = opened == CLI_OK ? show_formats(cli) : opened;
  if (programs) {
    if (opened == CLI_OK) putchar(json ? ',' : '\n');
    int listed = show_programs(cli, opened == CLI_OK);
    if (code == CLI_OK) code = listed;
  }
  if (json && (opened == CLI_OK || programs)) puts("}");
  return code;
}

/* ---- the command ---- */

/* Opening a store for writing is enough. A server has to be asked to upgrade its store. */
static int bring_up_to_date(struct cli *cli) {
  struct ff_error error = {0};
  struct ff_prepare_args call = FF_ARGS(prepare);
  struct ff_prepare_result result;
  if (ff_prepare(cli->engine, &call, &result, &error) != FF_OK) return cli_fail(cli, &error);
  ff_clear(&result);
  return CLI_OK;
}

struct connections {
  uint32_t older, current;
};

static void count_connections(void *user, const struct ff_program *p) {
  struct connections *found = user;
  if (p->stays) found->current += p->connections;
  else if (p->format) found->older += p->connections; /* an SQL submission has no format */
}

/* While older engines are connected, this makes only the changes that they can work with. That
 * is a success before a rollout, and an error during one. */
static int upgrade_unless_shared(struct cli *cli) {
  struct ff_error error = {0};
  struct connections found = {0};
  cli_choose_store(cli, NULL, CLI_TO_WRITE);
  if (cli_store_is_database(cli) &&
      ff_programs(cli_timed_url(cli, cli->url), count_connections, &found, &error) != FF_OK) {
    if (error.code != FF_CODE_unavailable) return cli_fail(cli, &error);
    cli_note(cli, "ff: note: upgrading without a check for older engines: %s", error.detail);
  }
  if (!found.older) return cli_open_upgrade(cli);
  int code = cli_open(cli, CLI_WRITE);
  if (code != CLI_OK || is_raised(cli)) return code;
  if (!found.current) {
    cli_note(cli,
             "ff: note: the compatible changes were applied, but the format was not raised, "
             "because only older engines are connected (connections: %u); upgrade them, then run "
             "`ff schema upgrade` again to enable the new features",
             found.older);
    return CLI_OK;
  }
  error = (struct ff_error){.rc = FF_UNAVAILABLE, .code = FF_CODE_unavailable};
  snprintf(error.detail, sizeof error.detail,
           "the format was not raised, because older engines are still connected (connections: "
           "%u); list them with `ff schema status` and upgrade them, or use --force to lock them "
           "out",
           found.older);
  return cli_fail(cli, &error);
}

static int run_schema(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  bool only_check = false, upgrades = false, force = false;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == OPTION_FORCE) force = true;
    else only_check = true;
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count == 1 && strcmp(args.words[0], "status") == 0) only_check = true;
  else if (args.word_count == 1 && strcmp(args.words[0], "upgrade") == 0) upgrades = true;
  else if (args.word_count)
    return cli_usage(cli, "schema expects status, upgrade or no argument, got '%s'",
                     args.words[args.word_count - 1]);
  if (upgrades && only_check)
    return cli_usage(cli, "schema upgrade cannot be combined with --check");
  if (force && !upgrades) return cli_usage(cli, "--force applies only to schema upgrade");
  int code = force        ? cli_open_upgrade(cli)
             : upgrades   ? upgrade_unless_shared(cli)
             : only_check ? cli_open(cli, CLI_WATCH)
                          : cli_open(cli, CLI_WRITE);
  if (code == CLI_OK && !only_check) code = bring_up_to_date(cli);
  return show_schema(cli, code, only_check && cli_store_is_database(cli));
}

const struct cli_verb cli_verb_schema = {
    .name = "schema",
    .summary = "show or upgrade the schema of a store",
    .usage = "schema [status|upgrade] [--check] [--force]",
    .examples =
        "ff schema status --url postgres://db/jobs\n"
        "ff schema upgrade --url postgres://db/jobs",
    .notes =
        "`schema status` and --check don't modify the store. schema_generation is the\n"
        "store's format, and schema_newest is the format that this version of ff\n"
        "writes. On PostgreSQL and Valkey, they also list the connected programs and\n"
        "show which must stop before an upgrade.\n"
        "\n"
        "`ff schema` without a subcommand does what a server does when it starts. It\n"
        "creates the schema in a new store, and migrates an older store so that the\n"
        "previous release can still use it. If no older engine has connected for seven\n"
        "days, it also raises the format.\n"
        "\n"
        "`schema upgrade` raises the format now. That builds new indexes and enables the\n"
        "features that the previous release can't read. schema_raised shows whether\n"
        "it has happened. Upgraded servers keep running, but you can't roll back\n"
        "afterwards. While older engines are connected, the command applies only the\n"
        "compatible changes. It then exits with 5 if upgraded engines are connected too,\n"
        "because the rollout is unfinished, and otherwise with 0.\n"
        "\n"
        "Exits with 5 if this version of ff is incompatible with the schema. The error\n"
        "message explains what to do.",
    .options = schema_options,
    .words = "status upgrade",
    .run = run_schema,
};
