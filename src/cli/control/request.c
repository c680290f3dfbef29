/*
 * ff request: sends a request to a run and prints its reply.
 */
#include "base/base.h"
#include "cli/args.h"
#include "cli/inspect/watch.h"
#include "cli/output/out.h"

#include <inttypes.h>
#include <stdlib.h>

enum { POLL_MS = 20000, DEFAULT_TIMEOUT_MS = 30000 };

enum { BY, KEY };
static const struct cli_option options[] = {
    [BY] = {"by", 0, "NAME", "sender, shown with the step (default: your user name)"},
    [KEY] = {"key", 0, "KEY", "idempotency key; a repeat gets the same reply"},
    {NULL, 0, NULL, NULL},
};

static int print_reply(const struct ff_read_reply_result *reply, const char *key) {
  char text[1100];
  if (reply->outcome == FF_outcome_rejected)
    return cli_error(CLI_REFUSED, "the request was rejected: %s",
                     cli_line(reply->reason, text, sizeof text));
  if (reply->outcome == FF_outcome_closed)
    return cli_error(CLI_NOT_COMPLETED, "%s", cli_line(reply->reason, text, sizeof text));
  if (reply->outcome != FF_outcome_ok)
    return cli_error(
        CLI_UNREACHABLE,
        "the run has not replied yet; to keep waiting, repeat the command with --key %s",
        cli_quoted(key, text, sizeof text));
  cli_json_on_one_line(stdout, reply->value.len ? reply->value : ff_text("null"));
  putchar('\n');
  return CLI_OK;
}

static int await_reply(struct cli *cli, const struct ff_send_request_args *request) {
  int64_t until = cli_monotonic_ms() + (cli->timeout_ms < 0 ? DEFAULT_TIMEOUT_MS : cli->timeout_ms);
  char run[FF_ID_MAX];
  cli_str(request->execution_id, run, sizeof run);
  for (;;) {
    struct ff_read_reply_args args = FF_ARGS(read_reply);
    struct ff_read_reply_result reply;
    struct ff_error error = {0};
    int64_t left_ms = until - cli_monotonic_ms();
    args.execution_id = ff_text(run);
    args.name = request->name;
    args.idempotency_key = request->idempotency_key;
    if (left_ms > 0) args.max_wait_ms = left_ms < POLL_MS ? (uint64_t)left_ms : POLL_MS;
    if (ff_read_reply(cli->engine, &args, &reply, &error) != FF_OK) {
      if (cli_outlast(cli, until, &error)) continue;
      return cli_fail_about(cli, run, &error);
    }
    if (reply.moved_to.len) {
      cli_str(reply.moved_to, run, sizeof run);
      ff_clear(&reply);
      continue;
    }
    /* A reader of a SQLite file can see the request a moment after the file's owner has stored it. */
    bool is_unseen = reply.outcome == FF_outcome_not_found;
    bool is_over = (reply.outcome != FF_outcome_timed_out && !is_unseen) || left_ms <= 0;
    int code = is_over ? print_reply(&reply, request->idempotency_key.ptr) : CLI_OK;
    ff_clear(&reply);
    if (is_over) return code;
    if (is_unseen) cli_sleep_ms(100);
  }
}

static int send_and_wait(struct cli *cli, const char *id, struct ff_send_request_args *request) {
  struct ff_error error = {0};
  int code = cli_open_execution(cli, CLI_WRITE, &id);
  if (code != CLI_OK) return code;
  request->execution_id = ff_text(id);
  if (ff_send_request(cli->engine, request, NULL, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  cli_close(cli); /* a worker must be able to open the file in order to reply */
  code = cli_open_of(cli, CLI_WATCH, id);
  return code == CLI_OK ? await_reply(cli, request) : code;
}

static int run_request(struct cli *cli, int argc, char **argv) {
  struct ff_send_request_args request = FF_ARGS(send_request);
  struct cli_args args;
  char *payload = NULL, own_name[32], generated_key[33];
  size_t size = 0;
  int option, code = CLI_OK;
  snprintf(generated_key, sizeof generated_key, "%016" PRIx64 "%016" PRIx64, random_u64(),
           random_u64());
  request.idempotency_key = ff_text(generated_key);
  request.sender = ff_text(cli_own_name(own_name));
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == BY) request.sender = ff_text(args.value);
    else request.idempotency_key = ff_text(args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 2 && args.word_count != 3)
    return cli_usage(cli,
                     "request expects a run ID or key, a request name, and optionally a value");
  if (args.word_count == 3) code = cli_read_value(cli, "the value", args.words[2], &payload, &size);
  request.name = ff_text(args.words[1]);
  request.payload = (struct ff_bytes){payload, size};
  if (code == CLI_OK) code = send_and_wait(cli, args.words[0], &request);
  free(payload);
  return code;
}

const struct cli_verb cli_verb_request = {
    .name = "request",
    .summary = "send a request to a run and print its reply",
    .usage = "request RUN NAME [JSON|@FILE|-] [OPTIONS]",
    .examples = "ff request RUN add '{\"cents\": 450}' --key click-7",
    .notes =
        "A task takes a request with task.request. ff prints the reply as JSON. It exits\n"
        "with 1 if the request was rejected, with 6 if the run finished without\n"
        "replying, and with 5 after --timeout (default: 30s).\n"
        "\n"
        "A timeout does not withdraw the request. Repeat the command with the same --key\n"
        "to get its reply.",
    .options = options,
    .run = run_request,
};
