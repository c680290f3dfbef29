/*
 * `ff dev` on a file that another process has open: that process serves the console, and this one prints its URL.
 */
#include "dev.h"

#include "cli/connect/store.h"
#include "cli/output/out.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PING_MS = 1000 };

static void print_console(const struct cli *cli, const char *store_url, const char *url) {
  if (cli->format != CLI_TABLE) {
    printf("{\"url\":\"%s\",\"store\":", url);
    cli_json_text(stdout, store_url, strlen(store_url));
    puts("}");
  } else {
    printf(
        "FlowFabric is at %s\n"
        "Open this URL in a browser to see the console. Keep it private, because it contains\n"
        "an access token. Another process is using the store, so no demo is started.\n"
        "Press Ctrl-C to stop.\n",
        url);
  }
  fflush(stdout);
}

static int wait_for_stop(struct ff_engine *engine, int stop_fd) {
  for (struct pollfd stop = {stop_fd, POLLIN, 0}; os_poll(&stop, 1, PING_MS) <= 0;) {
    const struct ff_ping_args args = FF_ARGS(ping);
    struct ff_ping_result result;
    if (ff_ping(engine, &args, &result, NULL) != FF_OK)
      return cli_error(CLI_UNREACHABLE,
                       "the process that was using the store has exited; run ff dev again");
    ff_clear(&result);
  }
  return CLI_OK;
}

bool dev_join(const struct cli *cli, const struct dev_options *options, int stop_fd, int *code) {
  struct ff_open_options open_options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  char socket[4300];
  if (strncmp(options->store_url, "sqlite:", strlen("sqlite:")) != 0) return false;
  char *file = realpath(options->store_url + strlen("sqlite:"), NULL);
  if (!file) return false;
  snprintf(socket, sizeof socket, "%s.sock", file);
  cli_hold_embedded_server(file);
  free(file);
  open_options.console = open_options.no_scanners = true;
  bool joined = false;
  if (access(socket, F_OK) == 0 &&
      ff_open(options->store_url, &open_options, &engine, NULL) == FF_OK) {
    const char *url = ff_console_url(engine);
    joined = cli_is_remote(engine) && *url; /* otherwise a crashed process left the socket behind */
    if (joined && options->port_given && options->port)
      cli_note(cli, "ff: note: --port does not apply, because another process serves the console");
    if (joined) print_console(cli, options->store_url, url);
    if (joined) *code = wait_for_stop(engine, stop_fd);
    ff_close(engine);
  }
  cli_release_embedded_server();
  return joined;
}
