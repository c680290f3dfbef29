/*
 * ff send: a signal for a step that waits, or will (ff receive, ff ask, ff_job_wait).
 */
#include "args.h"
#include "out.h"

#include <stdlib.h>

enum { BY, KEY, ANSWER };
static const struct cli_option options[] = {
    [BY] = {"by", 0, "NAME", "sender, shown with the step (default: your user name)"},
    [KEY] = {"key", 0, "KEY", "idempotency key; a repeat is ignored as a duplicate"},
    [ANSWER] = {"answer", 0, NULL, "fail if the question was already answered or timed out"},
    {NULL, 0, NULL, NULL},
};

static int send_to(struct cli *cli, const char *id, struct ff_send_signal_args *call) {
  struct ff_send_signal_result sent;
  struct ff_error error = {0};
  int code = cli_open_execution(cli, CLI_WRITE, &id);
  if (code != CLI_OK) return code;
  call->execution_id = ff_text(id);
  if (ff_send_signal(cli->engine, call, &sent, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (cli->format == CLI_TABLE) puts(ff_word(FF_WORD_outcome, sent.outcome));
  else cli_json_struct(stdout, ff_operation_find(ff_text("send_signal"))->result, &sent), puts("");
  ff_clear(&sent);
  return CLI_OK;
}

static int run_send(struct cli *cli, int argc, char **argv) {
  struct ff_send_signal_args call = FF_ARGS(send_signal);
  struct cli_args args;
  char *payload = NULL, own[32];
  size_t size = 0;
  int option, code = CLI_OK;
  call.sender = ff_text(cli_own_name(own));
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0)
    if (option == BY) call.sender = ff_text(args.value);
    else if (option == ANSWER) call.answer = true;
    else call.idempotency_key = ff_text(args.value);
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 2 && args.word_count != 3)
    return cli_usage(cli, "send expects a run ID or key, a signal name, and optionally a payload");
  if (args.word_count == 3) code = cli_read_value(cli, "payload", args.words[2], &payload, &size);
  call.name = ff_text(args.words[1]);
  call.payload = (struct ff_bytes){payload, size};
  if (code == CLI_OK) code = send_to(cli, args.words[0], &call);
  free(payload);
  return code;
}

const struct cli_verb cli_verb_send = {
    .name = "send",
    .summary = "send a signal or an answer to a waiting step",
    .usage = "send RUN NAME [TEXT|@FILE|-] [--by NAME] [--key KEY] [--answer]",
    .examples = "ff send RUN deploy yes --answer\n"
                "ff send RUN shipped @parcel.json --key parcel-7",
    .notes = "A script waits for a signal with `ff receive` or `ff ask`, a Python task with\n"
             "task.signal, and a C task with ff_job_wait.\n"
             "\n"
             "Prints \"resumed\" if a step was waiting for the signal, or \"accepted\" if the\n"
             "signal was saved for a later step. An answer that arrives before its question\n"
             "is used only by the first question with that name. Later questions discard it,\n"
             "so pass --answer to get an error instead.\n"
             "\n"
             "For a run that is suspended on a waitpoint, use `ff signal` or `ff approve`.",
    .options = options,
    .run = run_send,
};
