/*
 * Help: the overview, a verb's page (examples first), and the version. All of it comes from the verb table.
 */
#include "args.h"
#include "cli/output/out.h"

#include <string.h>

enum { PAGE_WIDTH = 80, OPTION_WIDTH = 28 };

/* Continues a line at `column` and wraps the text there. */
static void print_wrapped(FILE *out, const char *text, size_t column) {
  while (strlen(text) > PAGE_WIDTH - column) {
    const char *space = memrchr(text, ' ', PAGE_WIDTH - column + 1);
    if (!space) break;
    fprintf(out, "%.*s\n%*s", (int)(space - text), text, (int)column, "");
    text = space + 1;
  }
  fprintf(out, "%s\n", text);
}

static void print_options(FILE *out, const struct cli_option *options) {
  for (const struct cli_option *o = options; o && o->name; o++) {
    char letter[8] = "    ", left[64], help[512];
    const char *alias = cli_option_alias(o);
    if (!o->help) continue;
    if (o->letter) snprintf(letter, sizeof(letter), "-%c, ", o->letter);
    snprintf(left, sizeof(left), "%s--%s%s%s", letter, cli_option_name(o), o->value ? " " : "",
             o->value ? o->value : "");
    if (alias) snprintf(help, sizeof(help), "%s (alias: --%s)", o->help, alias);
    if (strlen(left) < OPTION_WIDTH) fprintf(out, "  %-*s", OPTION_WIDTH, left);
    else fprintf(out, "  %s\n  %*s", left, OPTION_WIDTH, "");
    print_wrapped(out, alias ? help : o->help, 2 + OPTION_WIDTH);
  }
}

static void print_indented(FILE *out, const char *text) {
  while (*text) {
    size_t len = strcspn(text, "\n");
    fprintf(out, "%s%.*s\n", len ? "  " : "", (int)len, text);
    text += len + (text[len] == '\n');
  }
}

void cli_print_help(FILE *out, const struct cli_verb *verb) {
  fprintf(out, "ff %s: %s\n\n", verb->name, verb->summary);
  if (verb->examples) {
    fputs("Examples:\n", out);
    print_indented(out, verb->examples);
    fputc('\n', out);
  }
  fprintf(out, "Usage: ff %s\n", verb->usage);
  if (verb->alias) fprintf(out, "Alias: ff %s\n", verb->alias);
  if (verb->options) {
    fputs("\nOptions:\n", out);
    print_options(out, verb->options);
  }
  if (verb->notes) {
    fputc('\n', out);
    print_indented(out, verb->notes);
  }
  fputs("\nRun `ff help options` for the options that apply to every command.\n", out);
}

static void print_global_options(FILE *out) {
  fputs("Global options:\n", out);
  print_options(out, cli_global_options);
  fputs("\nIf you don't choose a store with --url, $FF_URL or a profile, ff uses the store\n"
        "of a server's variables, such as $FF_STORE_URL. Otherwise, it uses the first of\n"
        "these that exists:\n"
        "  1. The store that `ff dev` is serving in the current directory.\n"
        "  2. " CLI_RUN_PATH " in the current directory, created by `ff run`.\n"
        "  3. flowfabric.db in $FF_DATA_DIR, $XDG_STATE_HOME/flowfabric or\n"
        "     ~/.local/state/flowfabric.\n"
        "\nOther users of this machine can briefly see a password that you pass in --url.\n"
        "Put such a URL in $FF_URL or in a profile instead.\n",
        out);
}

static void print_group(FILE *out, const struct cli_group *group) {
  fprintf(out, "\n%s:\n", group->title);
  for (const struct cli_verb *const *verb = group->verbs; *verb; verb++) {
    fprintf(out, "  %-13s %s\n", (*verb)->name, (*verb)->summary);
    if ((*verb)->alias) fprintf(out, "  %-13s alias for %s\n", (*verb)->alias, (*verb)->name);
  }
}

static void print_introduction(FILE *out) {
  fputs("ff: durable background jobs and workflows from the command line\n\n"
        "Usage: ff COMMAND [ARGUMENTS] [OPTIONS]\n\n"
        "Examples:\n"
#ifdef _WIN32
        "  ff submit greet -p Ada          submit a run of the task greet\n"
#else
        "  echo 'echo hello' > jobs.txt\n"
        "  ff run jobs.txt                 run each line; rerun to resume after a crash\n"
        "  ff submit greet -p Ada          submit a run of the task greet\n"
        "  ff work greet -- tr a-z A-Z     start a worker for that task\n"
#endif
        "  ff list                         list runs and their statuses\n"
        "  ff dev                          start a local server with a demo\n",
        out);
}

void cli_print_overview(FILE *out) {
  size_t count;
  const struct cli_group *groups = cli_groups(&count);
  print_introduction(out);
  print_group(out, &groups[0]);
  fputs("\nRun `ff help` to list all commands, including these groups:\n", out);
  for (size_t i = 1; i < count; i++) fprintf(out, "  %s\n", groups[i].title);
  fputs("\nRun `ff help COMMAND` for examples and options, and `ff help options` for global\n"
        "options such as --url.\n",
        out);
}

static void print_all_commands(FILE *out) {
  size_t count;
  const struct cli_group *groups = cli_groups(&count);
  print_introduction(out);
  for (size_t i = 0; i < count; i++) print_group(out, &groups[i]);
  fputc('\n', out);
  print_global_options(out);
  fputs("\nExit codes:\n"
        "  0    Success\n"
        "  1    The operation was rejected or failed\n"
        "  2    Invalid command line\n"
        "  3    Not found\n"
        "  4    Not authorized\n"
        "  5    The store is unreachable or busy, or the timeout expired\n"
        "  6    The run that you waited for finished but did not complete\n"
        "  130  Interrupted\n"
        "\nRun `ff help COMMAND` for examples and options. Where a command takes RUN, give\n"
        "the ID of a run or the key that it was submitted with.\n",
        out);
}

static int run_help(struct cli *cli, int argc, char **argv) {
  if (argc < 2 || argv[1][0] == '-') {
    print_all_commands(stdout);
    return CLI_OK;
  }
  if (strcmp(argv[1], "options") == 0) {
    print_global_options(stdout);
    return CLI_OK;
  }
  const struct cli_verb *verb = cli_verb_find(argv[1]);
  if (!verb) return cli_usage(cli, "unknown command '%s'", argv[1]);
  cli_print_help(stdout, verb);
  return CLI_OK;
}

const struct cli_verb cli_verb_help = {
    .name = "help",
    .summary = "list the commands, or show help for one command",
    .usage = "help [COMMAND | options]",
    .examples = "ff help run\nff help options",
    .storeless = true,
    .run = run_help,
};

const char *cli_version(const struct cli *cli, char *out, size_t out_size) {
  snprintf(out, out_size, cli->commit[0] ? "%s (%s)" : "%s", ff_version(), cli->commit);
  return out;
}

static int run_version(struct cli *cli, int argc, char **argv) {
  (void)argc;
  (void)argv;
  char version[64];
  if (cli->format == CLI_TABLE) printf("ff %s\n", cli_version(cli, version, sizeof version));
  else printf("{\"version\":\"%s\",\"commit\":\"%s\"}\n", ff_version(), cli->commit);
  return CLI_OK;
}

const struct cli_verb cli_verb_version = {
    .name = "version",
    .summary = "print the version",
    .usage = "version",
    .examples = "ff version",
    .storeless = true,
    .run = run_version,
};
