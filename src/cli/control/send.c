/*
 * ff send: sends a signal to a step that is waiting or will wait for it (ff receive, ff ask, ff_job_wait).
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"
#include "question.h"

#include <stdlib.h>
#include <string.h>

enum { BY, KEY, ANSWER, START, INPUT, QUEUE, SIGNAL_KEY };
static const struct cli_option options[] = {
    [BY] = {"by", 0, "NAME", "sender, shown with the step (default: your user name)"},
    [KEY] = {"key", 0, "KEY", "idempotency key; a repeat is ignored as a duplicate"},
    [ANSWER] = {"answer", 0, NULL, "fail if the question was already answered or timed out"},
    [START] = {"start", 0, "TASK", "start TASK if no unfinished run has the key RUN"},
    [INPUT] = {"input", 0, "DATA", "input of the run that --start starts"},
    [QUEUE] = {"queue", 0, "QUEUE", "queue of the run that --start starts"},
    [SIGNAL_KEY] = {"signal-key", 0, "KEY", "with --start, ignore a repeat of KEY for 7 days"},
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
  else cli_print_json("send_signal", &sent);
  if (sent.outcome == FF_outcome_accepted && cli->format == CLI_TABLE)
    cli_note_unread_signal(cli, id, cli_str(call->name, (char[160]){0}, 160));
  if (sent.outcome == FF_outcome_resumed) cli_note_pause(cli, id);
  ff_clear(&sent);
  return CLI_OK;
}

/* Signal with start. Prints the run, because the caller cannot know which one received the signal. */
static int send_with_start(struct cli *cli, struct ff_submit_args *start, const char *input,
                           const struct ff_send_signal_args *signal, const char *signal_key) {
  struct ff_submit_result result;
  struct ff_error error = {0};
  char *data = NULL, *request_id = NULL;
  size_t size = 0;
  int code = input ? cli_read_value(cli, "the input", input, &data, &size) : CLI_OK;
  if (code == CLI_OK) code = cli_open(cli, CLI_WRITE);
  start->namespace_ = ff_text(cli->namespace_);
  start->creator_identity = ff_text("ff");
  start->input_payload = (struct ff_bytes){data, size};
  start->offer_by_kind = true;
  start->request_id = signal->idempotency_key;
  if (code == CLI_OK && signal_key) {
    size_t id_size = sizeof FF_SIGNAL_KEY_PREFIX + strlen(signal_key);
    request_id = cli_grow(NULL, id_size);
    snprintf(request_id, id_size, FF_SIGNAL_KEY_PREFIX "%s", signal_key);
    start->request_id = ff_text(request_id);
  }
  start->signal_name = signal->name;
  start->signal_payload = signal->payload;
  start->signal_sender = signal->sender;
  if (code == CLI_OK && cli_submit_with_options(cli, start, &result, &error) != FF_OK)
    code = cli_fail(cli, &error);
  free(data);
  free(request_id);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_TABLE) puts(result.execution_id.text);
  else cli_print_json("submit", &result);
  ff_clear(&result);
  return CLI_OK;
}

static int run_send(struct cli *cli, int argc, char **argv) {
  struct ff_send_signal_args call = FF_ARGS(send_signal);
  struct ff_submit_args start = FF_ARGS(submit);
  struct cli_args args;
  const char *input = NULL, *signal_key = NULL;
  char *payload = NULL, own[32];
  size_t size = 0;
  int option, code = CLI_OK;
  call.sender = ff_text(cli_own_name(own));
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0)
    if (option == BY) call.sender = ff_text(args.value);
    else if (option == ANSWER) call.answer = true;
    else if (option == START) start.execution_kind = ff_text(args.value);
    else if (option == INPUT) input = args.value;
    else if (option == QUEUE) start.lane_id = ff_text(args.value);
    else if (option == SIGNAL_KEY) signal_key = args.value;
    else call.idempotency_key = ff_text(args.value);
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 2 && args.word_count != 3)
    return cli_usage(cli, "send expects a run ID or key, a signal name, and optionally a payload");
  bool starts = start.execution_kind.ptr != NULL;
  if (!starts && (input || start.lane_id.ptr))
    return cli_usage(cli, "--input and --queue need --start");
  if (signal_key && (!starts || call.idempotency_key.ptr))
    return cli_usage(cli, "--signal-key needs --start, and cannot be combined with --key");
  if (starts && (call.answer || !start.execution_kind.len || cli_is_id(args.words[0])))
    return cli_usage(cli,
                     "--start needs a task and a key instead of a run ID, and cannot be "
                     "combined with --answer");
  start.idempotency_key = ff_text(args.words[0]);
  if (args.word_count == 3) code = cli_read_value(cli, "payload", args.words[2], &payload, &size);
  call.name = ff_text(args.words[1]);
  call.payload = (struct ff_bytes){payload, size};
  if (code == CLI_OK)
    code = starts ? send_with_start(cli, &start, input, &call, signal_key)
                  : send_to(cli, args.words[0], &call);
  free(payload);
  return code;
}

const struct cli_verb cli_verb_send = {
    .name = "send",
    .summary = "send a signal or an answer to a waiting step",
    .usage = "send RUN NAME [TEXT|@FILE|-] [OPTIONS]",
    .examples =
        "ff send RUN deploy yes --answer\n"
        "ff send RUN shipped @parcel.json --key parcel-7\n"
        "ff send user-7 message '\"hello\"' --start chat --input 7",
    .notes =
        "A script waits for a signal with `ff receive` or `ff ask`, a Python task with\n"
        "task.signal, and a C task with ff_job_wait.\n"
        "\n"
        "Prints \"resumed\" if a step was waiting for the signal, or \"accepted\" if the\n"
        "signal was saved for a later step. An answer that arrives before its question\n"
        "is used only by the first question with that name. Later questions discard it,\n"
        "so pass --answer to get an error instead.\n"
        "\n"
        "With --start, RUN is a key. The signal goes to the unfinished run of TASK with\n"
        "that key, or to a new run if there is none, and ff prints the run's ID.\n"
        "A repeat with the same --signal-key prints the run that received the first\n"
        "signal, even if that run has finished. Use it for the delivery ID of a webhook.\n"
        "\n"
        "For a run that is suspended on a waitpoint, use `ff signal` or `ff approve`.",
    .options = options,
    .run = run_send,
};
