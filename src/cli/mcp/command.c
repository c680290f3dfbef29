/*
 * ff mcp: reads one message per line from standard input, and writes each response to standard output.
 */
#include "cli/args.h"
#include "cli/connect/store.h"
#include "cli/mcp/mcp.h"

#include <stdlib.h>

enum { BUSY_WAIT_MS = 10000 }; /* for an application that is just opening or closing the file */

static const struct cli_option options[] = {
    {"allow-writes", 0, NULL, "also start, signal, approve, cancel and retry runs"},
    {NULL, 0, NULL, NULL},
};

/* Works on a copy, so that each call chooses the store again and finds one that was created since. */
static enum ff_rc open_store(void *user, bool for_writing, struct ff_engine **engine,
                             struct ff_error *error) {
  const struct cli *original = user;
  struct cli copy = *original;
  int64_t deadline = cli_monotonic_ms() + BUSY_WAIT_MS;
  enum ff_rc rc;
  while ((rc = cli_try_open(&copy, for_writing ? CLI_WRITE : CLI_READ, error)) != FF_OK &&
         error->code == FF_CODE_store_busy && cli_monotonic_ms() < deadline)
    cli_sleep_ms(50);
  if (copy.token != original->token) free(copy.token);
  *engine = copy.engine;
  return rc;
}

/* Stores at most one byte more than a message may have. Returns false at the end of the input. */
static bool read_line(struct buffer *line) {
  int c;
  buffer_clear(line);
  while ((c = getchar()) != EOF && c != '\n')
    if (line->len <= MCP_MESSAGE_MAX) buffer_append_char(line, (char)c);
  return c != EOF || line->len > 0;
}

static void serve(const struct mcp_server *server) {
  struct buffer line, response;
  buffer_init(&line);
  buffer_init(&response);
  while (read_line(&line)) {
    buffer_clear(&response);
    mcp_handle_message(server, buffer_text(&line), &response);
    cli_release_embedded_server();
    if (response.len && (puts(response.ptr) == EOF || fflush(stdout) != 0)) break;
  }
  buffer_fini(&line);
  buffer_fini(&response);
}

static int run_mcp(struct cli *cli, int argc, char **argv) {
  struct mcp_server server = {.open = open_store, .user = cli};
  struct cli_args args;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) server.allow_writes = true;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count)
    return cli_usage(cli, "mcp takes no arguments, got '%s'; name the store with --url",
                     args.words[0]);
  /* A URL without a scheme can never work, so report it now. Other stores may appear later. */
  if (cli->url && *cli->url && !strchr(cli->url, ':')) return cli_open(cli, CLI_READ);
  server.namespace_ = ff_text(cli->namespace_);
  serve(&server);
  return CLI_OK;
}

const struct cli_verb cli_verb_mcp = {
    .name = "mcp",
    .summary = "let a coding agent inspect and operate runs over MCP",
    .usage = "mcp [--allow-writes]",
    .examples = "echo '{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"tools/list\"}' | ff mcp",
    .notes =
        "Serves the Model Context Protocol (MCP) on standard input and output until the\n"
        "input ends. Add the command to the configuration of your MCP client, with\n"
        "--url or --profile to name the store.\n"
        "\n"
        "The tools list tasks, search runs, describe a run with its steps and logs, show\n"
        "statistics and preview a retry. They change no run unless you pass\n"
        "--allow-writes.",
    .options = options,
    .run = run_mcp,
};
