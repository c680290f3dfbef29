/*
 * ff ready: a readiness probe for containers that have no other HTTP client.
 */
#include "cli/args.h"

#include "base/json/json.h"
#include "cli/output/out.h"
#include "client/probe.h"

#include <string.h>

enum { DEFAULT_TIMEOUT_MS = 5000 };

/* A proxy's error page has no reason, so its status stands in. */
static void read_reason(int status, struct ff_str response, char *out, size_t out_size) {
  struct arena arena;
  struct json_error problem;
  const struct json *body = NULL;
  arena_init(&arena);
  const struct json *reason =
      json_parse(response, &arena, &body, &problem) ? json_member(body, "reason") : NULL;
  if (reason) (void)cli_line(reason->text, out, out_size);
  else snprintf(out, out_size, "HTTP %d", status);
  arena_fini(&arena);
}

static const char *explain_reason(const char *reason) {
  if (strcmp(reason, "store") != 0) return reason;
  return "the store is unavailable; check that the database is running and reachable";
}

static int report_readiness(const struct cli *cli, int status, struct ff_str response) {
  if (status == 200) {
    if (cli->format != CLI_TABLE) puts("{\"status\":\"ready\"}");
    else if (!cli->quiet) puts("ready");
    return CLI_OK;
  }
  char reason[128] = "";
  read_reason(status, response, reason, sizeof reason);
  if (cli->format == CLI_TABLE)
    return cli_error(CLI_REFUSED, "not ready: %s", explain_reason(reason));
  fputs("{\"status\":\"not_ready\",\"reason\":", stdout);
  cli_json_text(stdout, reason, strlen(reason));
  puts("}");
  return CLI_REFUSED;
}

static int run_ready(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count) return cli_usage(cli, "ready takes no arguments; pass a URL with --url");

  const char *url = cli->url ? cli->url : "http://127.0.0.1:9090";
  char shown[256];
  if (strncmp(url, "http:", 5) != 0 && strncmp(url, "https:", 6) != 0)
    return cli_usage(cli, "ready requires the URL of a server or worker; check %s with `ff doctor`",
                     cli_url_shown(cli, shown, sizeof shown));

  struct ff_error error = {0};
  struct buffer response;
  int status = 0;
  int64_t timeout_ms = cli->timeout_ms > 0 ? cli->timeout_ms : DEFAULT_TIMEOUT_MS;
  enum ff_rc rc = client_probe(ff_text(url), timeout_ms, &status, &response, &error);
  code =
      rc == FF_OK ? report_readiness(cli, status, buffer_text(&response)) : cli_fail(cli, &error);
  buffer_fini(&response);
  return code;
}

const struct cli_verb cli_verb_ready = {
    .name = "ready",
    .summary = "check that a server or worker is ready",
    .usage = "ready",
    .examples = "ff ready --url http://127.0.0.1:9090",
    .notes =
        "Requests /readyz once, without a token. The URL defaults to FF_URL, or else\n"
        "http://127.0.0.1:9090. To check a worker, use its health address.\n"
        "\n"
        "Exits with 0 if the status is 200, with 1 for any other status, and with 5\n"
        "if there is no response within --timeout (default 5s).",
    .run = run_ready,
};
