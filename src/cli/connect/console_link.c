/*
 * ff open, and the links to the console that other commands print.
 */
#include "cli/args.h"
#include "base/os/os.h"
#include "cli/output/run_view.h"
#include "store.h"
#include "cli/output/style.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool is_server(const char *url) {
  return url && (strncmp(url, "http://", 7) == 0 || strncmp(url, "https://", 8) == 0);
}

/* `base` is a server's URL, or a console's URL that ends in a token. */
static char *make_link(const char *base, const char *run) {
  bool has_token = strstr(base, "#token=") != NULL;
  size_t len = has_token ? strlen(base) : strcspn(base, "?"), size = len + FF_ID_MAX + 32;
  char *link = cli_alloc(size);
  while (!has_token && base[len - 1] == '/') len--;
  const char *page = has_token ? "&to=/runs/" : "/#/runs/";
  snprintf(link, size, "%.*s%s%s", (int)len, base,
           run         ? page
           : has_token ? ""
                       : "/",
           run ? run : "");
  return cli_clean(cli_plain_ids(link));
}

char *cli_console_link(const struct cli *cli, const char *run) {
  char store[CLI_STORE_URL_MAX], server[CLI_STORE_URL_MAX];
  if (is_server(cli->url)) return make_link(cli->url, run);
  bool is_served = cli->url && cli_find_served(store, server) && strcmp(store, cli->url) == 0;
  return is_served && is_server(server) ? make_link(server, run) : NULL;
}

/* A process that shares its SQLite file, such as a Python App, serves a console on request. */
static char *link_from_owner(struct cli *cli, const char *run) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  char path[4096], socket[4200];
  if (!cli_store_path(cli, path, sizeof path)) return NULL;
  cli_close(cli);
  snprintf(socket, sizeof socket, "%s.sock", path);
  options.console = options.no_scanners = true;
  if (access(socket, F_OK) != 0 || ff_open(cli->url, &options, &engine, NULL) != FF_OK) return NULL;
  const char *url = ff_console_url(engine);
  char *link = cli_is_remote(engine) && *url ? make_link(url, run) : NULL;
  ff_close(engine);
  return link;
}

/* NULL unless this directory's `ff dev` serves the store and needs a token. Only `ff open` shows such a link. */
static char *link_with_dev_token(const struct cli *cli, const char *run) {
  char store[CLI_STORE_URL_MAX], server[CLI_STORE_URL_MAX], base[2 * CLI_STORE_URL_MAX];
  const char *token = cli_served_token();
  if (!*token || !cli->url || !cli_find_served(store, server) || strcmp(store, cli->url) != 0)
    return NULL;
  snprintf(base, sizeof base, "%s/#token=%s", server, token);
  return make_link(base, run);
}

/* Other users can see a process's arguments, so a link with a token is only printed. */
static void start_browser(char *link) {
  if (isatty(STDOUT_FILENO) && !strstr(link, "#token=")) os_open_browser(link);
}

static int check_exists(struct cli *cli, const char *run) {
  struct ff_read_execution_state_args args = FF_ARGS(read_execution_state);
  struct ff_read_execution_state_result found;
  struct ff_error error = {0};
  args.execution_id = ff_text(run);
  if (ff_read_execution_state(cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(cli, run, &error);
  int code = found.outcome == FF_outcome_none ? cli_missing(cli, run) : CLI_OK;
  ff_clear(&found);
  return code;
}

static int run_open(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  char url[4200];
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count > 1) return cli_usage(cli, "open expects at most one run ID or key");
  const char *run = args.word_count ? args.words[0] : NULL;
  code = cli_open_execution(cli, CLI_READ, &run);
  if (code == CLI_OK && run) code = check_exists(cli, run);
  if (code != CLI_OK) return code;
  char *link = link_with_dev_token(cli, run);
  if (!link) link = cli_console_link(cli, run);
  if (!link) link = link_from_owner(cli, run);
  if (!link && (cli_store_is_database(cli) || cli_store_is_server(cli)))
    return cli_error(CLI_REFUSED,
                     "cannot look up the console of %s; get its URL from `app.console_url()` or a "
                     "worker's --console, or pass the http(s):// --url of a server",
                     cli_url_shown(cli, url, sizeof url));
  if (!link)
    return cli_error(CLI_REFUSED,
                     "no console is running for %s; start `ff dev`, or pass the --url of a server",
                     cli_url_shown(cli, url, sizeof url));
  if (cli->format == CLI_TABLE) {
    puts(link);
    start_browser(link);
  } else {
    fputs("{\"url\":", stdout);
    cli_json_text(stdout, link, strlen(link));
    puts("}");
  }
  free(link);
  return CLI_OK;
}

const struct cli_verb cli_verb_open = {
    .name = "open",
    .summary = "open the console, or a run in the console",
    .usage = "open [RUN]",
    .examples =
        "ff open\n"
        "ff open RUN",
    .notes =
        "Prints the link. On a terminal, it also starts $BROWSER or xdg-open.\n"
        "\n"
        "The store must be behind a server, `ff dev`, or a process that shares its SQLite\n"
        "file, such as a Python App. The link to such a process contains an access token,\n"
        "so ff prints it without starting a browser.",
    .run = run_open,
};
