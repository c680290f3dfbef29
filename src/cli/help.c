/*
 * Help: the overview, a verb's page (examples first), and the version. All of it comes from the verb table.
 */
#include "args.h"
#include "out.h"

#include <string.h>

static void print_options(FILE *out, const struct cli_option *options) {
  for (size_t i = 0; options && options[i].name; i++) {
    char left[64];
    const struct cli_option *o = &options[i];
    char letter[8] = "    ";
    if (o->letter) snprintf(letter, sizeof(letter), "-%c, ", o->letter);
    snprintf(left, sizeof(left), "%s--%s%s%s", letter, cli_option_name(o), o->value ? " " : "",
             o->value ? o->value : "");
    fprintf(out, "  %-30s %s", left, o->help);
    if (cli_option_alias(o)) fprintf(out, " (alias: --%s)", cli_option_alias(o));
    fputc('\n', out);
  }
}

static void print_indented(FILE *out, const char *text) {
  while (*text) {
    size_t len = strcspn(text, "\n");
    fprintf(out, "  %.*s\n", (int)len, text);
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
  fputs("\nOptions of every verb: ff help options.\n", out);
}

static void print_global_options(FILE *out) {
  fputs("Options of every verb:\n", out);
  print_options(out, cli_global_options);
  fputs("\nOthers on this machine may see a password in --url for a moment: put the URL into\n"
        "$FF_URL or a profile.\n"
        "\nWithout --url, --profile and $FF_URL a verb works on the store that ff dev serves\n"
        "in this directory; else on its own, " CLI_RUN_PATH ", which\n"
        "ff run makes; else on flowfabric.db in $FF_DATA_DIR, $XDG_STATE_HOME/flowfabric\n"
        "or ~/.local/state/flowfabric.\n",
        out);
}

void cli_print_overview(FILE *out) {
  fputs("ff: durable execution from the command line\n\n"
        "Examples:\n"
        "  echo 'echo hello' > jobs.txt\n"
        "  ff run jobs.txt                      run every line of a file; killed, it goes on\n"
        "  ff submit greet -p Ada               store work for a worker\n"
        "  ff work default -- tr a-z A-Z        be one: run a command for every task\n"
        "  ff step pay -- ./pay.sh              in such a command: a part that runs once\n"
        "  ff list                              what there is, and what became of it\n"
        "  ff dev                               a server, and what to try with it\n\n"
        "Verbs (ff help VERB):\n",
        out);
  size_t count;
  const struct cli_verb *const *verbs = cli_verbs(&count);
  for (size_t i = 0; i < count; i++)
    fprintf(out, "  %-12s %s\n", verbs[i]->name, verbs[i]->summary);
  for (size_t i = 0; i < count; i++)
    if (verbs[i]->alias) fprintf(out, "  %-12s alias for ff %s\n", verbs[i]->alias, verbs[i]->name);
  fputc('\n', out);
  print_global_options(out);
  fputs("\nExit codes: 0 done, 1 refused, 2 wrong command line, 3 not found, 4 no right,\n"
        "5 store unreachable, busy or too slow, 6 what was waited for ended other than\n"
        "completed, 130 interrupted.\n",
        out);
}

static int run_help(struct cli *cli, int argc, char **argv) {
  if (argc < 2 || argv[1][0] == '-') {
    cli_print_overview(stdout);
    return CLI_OK;
  }
  if (strcmp(argv[1], "options") == 0) {
    print_global_options(stdout);
    return CLI_OK;
  }
  const struct cli_verb *verb = cli_verb_find(argv[1]);
  if (!verb) return cli_usage(cli, "there is no verb '%s'", argv[1]);
  cli_print_help(stdout, verb);
  return CLI_OK;
}

const struct cli_verb cli_verb_help = {
    .name = "help",
    .summary = "show this, or the page of one verb",
    .usage = "help [VERB]",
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
