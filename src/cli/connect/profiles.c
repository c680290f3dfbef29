/*
 * ff profiles: the named targets and which one is in use. It says where a token is, never what it is.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "profile.h"

#include <stdlib.h>
#include <string.h>

static void print_member(const char *name, const char *value) {
  printf(",\"%s\":", name);
  if (value) cli_json_text(stdout, value, strlen(value));
  else fputs("null", stdout);
}

static void print_json(const struct cli *cli, const struct cli_profiles *profiles,
                       const char *used) {
  bool array = cli->format == CLI_JSON;
  if (array) putchar('[');
  for (size_t i = 0; i < profiles->count; i++) {
    const struct cli_profile *p = &profiles->items[i];
    const struct cli target = {.url = p->url};
    char url[4096];
    if (array && i) putchar(',');
    fputs("{\"name\":", stdout);
    cli_json_text(stdout, p->name, strlen(p->name));
    print_member("url", cli_url_shown(&target, url, sizeof(url)));
    print_member("token_file", p->token_file);
    print_member("token_env", p->token_env);
    print_member("output", p->output);
    print_member("namespace", p->namespace_);
    printf(",\"used\":%s}%s", strcmp(p->name, used) == 0 ? "true" : "false", array ? "" : "\n");
  }
  if (array) fputs("]\n", stdout);
}

static void print_table(const struct cli_profiles *profiles, const char *used) {
  static const char *const headings[] = {"PROFILE", "USED", "URL", "TOKEN", "OUTPUT", "NAMESPACE"};
  struct cli_table table;
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (size_t i = 0; i < profiles->count; i++) {
    const struct cli_profile *p = &profiles->items[i];
    const struct cli target = {.url = p->url};
    char url[4096], token[4200];
    snprintf(token, sizeof(token), "%s%s", p->token_env ? "$" : "",
             p->token_env    ? p->token_env
             : p->token_file ? p->token_file
                             : "-");
    const char *cells[] = {p->name,
                           strcmp(p->name, used) == 0 ? "*" : NULL,
                           cli_url_shown(&target, url, sizeof(url)),
                           token,
                           p->output,
                           p->namespace_};
    cli_table_add(&table, cells);
  }
  cli_table_print(&table, stdout);
}

static int run_profiles(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  struct cli_profiles profiles = {.count = 0};
  const char *used = getenv("FF_PROFILE");
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count)
    return cli_usage(cli, "profiles takes no arguments, got '%s'", args.words[0]);
  if (cli->profile) used = cli->profile;
  if (!used) used = "";
  code = cli_profiles_load(&profiles);
  if (code == CLI_OK && cli->format == CLI_TABLE) print_table(&profiles, used);
  else if (code == CLI_OK) print_json(cli, &profiles, used);
  if (code == CLI_OK && !profiles.there)
    cli_note(cli, "ff: note: %s does not exist; see `ff help profiles` for an example",
             profiles.path);
  cli_profiles_fini(&profiles);
  return code;
}

const struct cli_verb cli_verb_profiles = {
    .name = "profiles",
    .summary = "list the connection profiles that --profile can select",
    .usage = "profiles",
    .examples = "ff profiles\n"
                "ff --profile prod list --state failed\n"
                "export FF_PROFILE=prod",
    .notes = "Profiles are defined in $XDG_CONFIG_HOME/flowfabric/profiles.yaml, or in\n"
             "~/.config/flowfabric/profiles.yaml if that variable is not set. The file must\n"
             "not be accessible to other users (chmod 600).\n"
             "\n"
             "  prod:\n"
             "    url: https://ff.example.com:9090\n"
             "    token-file: prod.token      # or token-env: NAME\n"
             "    output: json\n"
             "    namespace: payments\n"
             "\n"
             "Only url is required. The file cannot contain the token itself. A profile's\n"
             "token is sent only to that profile's URL.\n"
             "\n"
             "The order of precedence is --url, --profile, $FF_URL, $FF_PROFILE.",
    .storeless = true,
    .run = run_profiles,
};
