/*
 * ff sleep, ff ask and ff receive: steps that wait. During the wait, the task is released and its command is stopped.
 * They return only in a later invocation, once the wait is over.
 */
#include "cli/args.h"
#include "cli/task/client.h"

#include <stdlib.h>
#include <string.h>

enum { KEY, CLEANUP, TEXT, APPROVERS };
#define WAIT_ROWS                                                      \
  [KEY] = {"key", 'k', "KEY", "distinguishes steps with the same name, as in a loop"}, \
  [CLEANUP] = {"cleanup", 0, NULL, "wait even after a failed step or a cancellation request"}
static const struct cli_option options[] = {WAIT_ROWS, {NULL, 0, NULL, NULL}};
static const struct cli_option ask_options[] = {
    WAIT_ROWS,
    [TEXT] = {"text", 0, NULL, "accept any answer, not only yes, and exit with 0"},
    [APPROVERS] = {"approvers", 0, "LIST", "accept answers only from these, separated by commas"},
    {NULL, 0, NULL, NULL},
};

struct line {
  const char *key, *approvers;
  bool cleanup, text;
  char **words; /* NULL: there is nothing more to do */
};

/* Prints the received value unchanged. */
static int wait_in_task(const struct cli *cli, const struct line *line,
                        struct task_message *question) {
  struct task_client client = {.fd = -1};
  struct task_message answer = {0};
  int code = task_client_open(cli, &client);
  if (code == CLI_OK) {
    if (!task_client_ask(&client, question, &answer)) task_client_wait_for_end();
    if (strcmp(task_message_text(&answer, "state"), "refused") == 0)
      code = task_client_refused(line->words[0], &answer);
    else code = (int)task_message_number(&answer, "exit");
    bool is_yes = text_is_yes(text_of(answer.bytes, answer.size));
    if (code == CLI_OK && cli->verb == &cli_verb_ask && !line->text && !is_yes) code = 1;
    if (answer.size) fwrite(answer.bytes, 1, answer.size, stdout);
  }
  task_client_close(&client);
  task_message_fini(question);
  task_message_fini(&answer);
  return code;
}

/* Parses the options, the name and, if `what` describes one, a second argument. */
static int take_line(struct cli *cli, int argc, char **argv, const char *what, struct line *line) {
  struct cli_args args;
  int option;
  *line = (struct line){.key = ""};
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == KEY) line->key = args.value;
    else if (option == TEXT) line->text = true;
    else if (option == APPROVERS) line->approvers = args.value;
    else line->cleanup = true;
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != (what ? 2 : 1))
    return cli_usage(cli, "%s expects a name%s%s", cli->verb->name, what ? " and " : "",
                     what ? what : "");
  line->words = args.words;
  return CLI_OK;
}

static struct task_message begin(const struct line *line) {
  struct task_message question = {0};
  task_client_begin(&question, "wait", line->words[0], line->key);
  task_message_add_number(&question, "cleanup", line->cleanup);
  return question;
}

static int run_sleep(struct cli *cli, int argc, char **argv) {
  struct line line;
  int64_t length;
  int code = take_line(cli, argc, argv, "a duration", &line);
  if (code != CLI_OK || !line.words) return task_client_report_usage(cli, code);
  if (!cli_parse_duration(line.words[1], &length) || length < 1)
    code = cli_usage(cli, "sleep expects a duration such as 10m or 3d, got '%s'", line.words[1]);
  if (code != CLI_OK) return task_client_report_usage(cli, code);
  struct task_message question = begin(&line);
  task_message_add_number(&question, "wait_ms", length);
  return wait_in_task(cli, &line, &question);
}

static int wait_for_signal(const struct cli *cli, const struct line *line, const char *asks) {
  struct task_message question = begin(line);
  if (asks) task_message_add(&question, "question", asks);
  if (line->approvers) task_message_add(&question, "approvers", line->approvers);
  task_message_add_number(&question, "signal", 1);
  if (cli->timeout_ms > 0) task_message_add_number(&question, "wait_ms", cli->timeout_ms);
  return wait_in_task(cli, line, &question);
}

static int run_ask(struct cli *cli, int argc, char **argv) {
  struct line line;
  int code = take_line(cli, argc, argv, "a question", &line);
  if (code != CLI_OK || !line.words) return task_client_report_usage(cli, code);
  if (!*line.words[1]) code = cli_usage(cli, "the question must not be empty");
  else if (line.approvers && !*line.approvers)
    code = cli_usage(cli, "--approvers must not be empty");
  if (code != CLI_OK) return task_client_report_usage(cli, code);
  return wait_for_signal(cli, &line, line.words[1]);
}

static int run_receive(struct cli *cli, int argc, char **argv) {
  struct line line;
  int code = take_line(cli, argc, argv, NULL, &line);
  if (code != CLI_OK || !line.words) return task_client_report_usage(cli, code);
  return wait_for_signal(cli, &line, NULL);
}

#define NOTES                                                                        \
  "Call this from a script started by `ff run`, `ff work` or `ff flow run`. While\n" \
  "the run waits, the script is stopped and no worker or lease is held. After the\n" \
  "wait, the script runs again from the top. Put earlier work in `ff step`, so\n"    \
  "that it is not repeated.\n\n"

const struct cli_verb cli_verb_sleep = {
    .name = "sleep",
    .summary = "sleep for seconds or weeks without holding a worker",
    .usage = "sleep NAME DURATION [--key KEY] [--cleanup]",
    .examples =
        "ff step order -- ./order.sh\n"
        "ff sleep reminder 3d\n"
        "ff step remind -- ./remind.sh",
    .notes = NOTES "The duration counts from the first call, even if the script is restarted.",
    .options = options,
    .storeless = true,
    .run = run_sleep,
};

const struct cli_verb cli_verb_ask = {
    .name = "ask",
    .summary = "ask a question and wait for a person to answer",
    .usage = "ask NAME QUESTION [--timeout DURATION] [OPTIONS]",
    .examples =
        "ff ask ok 'Deploy 1.4 to production?' --timeout 2d &&\n"
        "  ff step deploy -- ./deploy.sh\n"
        "name=$(ff ask name 'What should the release be called?' --text)",
    .notes = NOTES
    "`ff suspended` shows the question. Answer yes or no with\n"
    "`ff approve RUN [--reject]`, or give any other answer with\n"
    "`ff send RUN NAME TEXT --answer`. A late or repeated answer is not used for a\n"
    "later question.\n"
    "\n"
    "An approver is user:EMAIL, group:NAME or token:NAME. A process that opens the\n"
    "store directly may always answer.\n"
    "\n"
    "Prints the answer. Exits with 0 if the answer is yes, y, ok, true, approve or\n"
    "approved, with 1 for any other answer, and with 124 on timeout.",
    .options = ask_options,
    .storeless = true,
    .run = run_ask,
};

const struct cli_verb cli_verb_receive = {
    .name = "receive",
    .summary = "wait for a signal and print its payload",
    .usage = "receive NAME [--key KEY] [--timeout DURATION] [--cleanup]",
    .examples = "parcel=$(ff receive shipped --timeout 14d) || ff step remind -- ./remind.sh",
    .notes = NOTES
    "Send the signal with `ff send RUN NAME`, either before or after this call.\n"
    "Each signal is received once. Exits with 1 on timeout.",
    .options = options,
    .storeless = true,
    .run = run_receive,
};
