/*
 * ff sleep, ff ask and ff receive: steps of a command that wait. The task is given back meanwhile, and the command
 * ended: these do not return before the wait is over, in a later pass.
 */
#include "args.h"
#include "cli/task/client.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { KEY, CLEANUP, TEXT };
#define WAIT_ROWS                                                      \
  [KEY] = {"key", 'k', "KEY", "tells apart steps of one name, in a loop"}, \
  [CLEANUP] = {"cleanup", 0, NULL, "waits also when the execution was asked to end"}
static const struct cli_option options[] = {WAIT_ROWS, {NULL, 0, NULL, NULL}};
static const struct cli_option ask_options[] = {
    WAIT_ROWS,
    [TEXT] = {"text", 0, NULL, "asks for a text, not for yes or no: any answer ends with 0"},
    {NULL, 0, NULL, NULL},
};

struct line {
  const char *key;
  bool cleanup, text;
  char **words; /* NULL: there is nothing more to do */
};

/* Refusals have too many forms for a list. The words are those of Python's task.approval, also as a JSON string. */
static bool is_yes(const struct task_message *answer) {
  static const char *const words[] = {"yes", "y", "ok", "true", "approve", "approved"};
  const char *at = answer->bytes;
  size_t len = answer->size;
  while (len && isspace((unsigned char)at[len - 1])) len--;
  while (len && isspace((unsigned char)*at)) at++, len--;
  if (len >= 2 && at[0] == '"' && at[len - 1] == '"') at++, len -= 2;
  for (size_t i = 0; i < CLI_COUNT(words); i++)
    if (len == strlen(words[i]) && strncasecmp(at, words[i], len) == 0) return true;
  return false;
}

/* Prints what came, byte for byte. */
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
    if (code == CLI_OK && cli->verb == &cli_verb_ask && !line->text && !is_yes(&answer)) code = 1;
    if (answer.size) fwrite(answer.bytes, 1, answer.size, stdout);
  }
  task_client_close(&client);
  task_message_fini(question);
  task_message_fini(&answer);
  return code;
}

/* The name, and the word behind it when there is to be one: `what`. */
static int take_line(struct cli *cli, int argc, char **argv, const char *what, struct line *line) {
  struct cli_args args;
  int option;
  *line = (struct line){.key = ""};
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == KEY) line->key = args.value;
    else if (option == TEXT) line->text = true;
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
  const char *within = getenv("FF_STEP_KEY");
  task_client_begin(&question, "wait", line->words[0], line->key);
  task_message_add_number(&question, "cleanup", line->cleanup);
  if (within) task_message_add(&question, "within", within);
  return question;
}

static int run_sleep(struct cli *cli, int argc, char **argv) {
  struct line line;
  int64_t length;
  int code = take_line(cli, argc, argv, "a length", &line);
  if (code != CLI_OK || !line.words) return code;
  if (!cli_parse_duration(line.words[1], &length) || length < 1)
    return cli_usage(cli, "sleep expects a length such as 10m or 3d, got '%s'", line.words[1]);
  struct task_message question = begin(&line);
  task_message_add_number(&question, "wait_ms", length);
  return wait_in_task(cli, &line, &question);
}

static int wait_for_signal(const struct cli *cli, const struct line *line, const char *asks) {
  struct task_message question = begin(line);
  if (asks) task_message_add(&question, "question", asks);
  task_message_add_number(&question, "signal", 1);
  if (cli->timeout_ms > 0) task_message_add_number(&question, "wait_ms", cli->timeout_ms);
  return wait_in_task(cli, line, &question);
}

static int run_ask(struct cli *cli, int argc, char **argv) {
  struct line line;
  int code = take_line(cli, argc, argv, "a question", &line);
  if (code != CLI_OK || !line.words) return code;
  if (!*line.words[1]) return cli_usage(cli, "ask expects a question that is not empty");
  return wait_for_signal(cli, &line, line.words[1]);
}

static int run_receive(struct cli *cli, int argc, char **argv) {
  struct line line;
  int code = take_line(cli, argc, argv, NULL, &line);
  return code != CLI_OK || !line.words ? code : wait_for_signal(cli, &line, NULL);
}

#define NOTES                                                                          \
  "The task is given back meanwhile: no process, no worker and no lease is needed,\n"  \
  "and the script runs again from its beginning when the wait is over. Its earlier\n"  \
  "work belongs in steps (ff step), which are passed over then.\n"

const struct cli_verb cli_verb_sleep = {
    .name = "sleep",
    .summary = "in a command of ff run or ff work: wait for seconds or weeks",
    .usage = "sleep NAME LENGTH [--key K] [--cleanup]",
    .examples = "ff step order -- ./order.sh\n"
                "ff sleep reminder 3d\n"
                "ff step remind -- ./remind.sh",
    .notes = NOTES "The length counts from the first call, whoever was killed since.",
    .options = options,
    .storeless = true,
    .run = run_sleep,
};

const struct cli_verb cli_verb_ask = {
    .name = "ask",
    .summary = "in a command of ff run or ff work: wait for somebody's answer",
    .usage = "ask NAME QUESTION [--text] [--key K] [--timeout T] [--cleanup]",
    .examples = "ff ask ok 'Deploy 1.4 to production?' --timeout 2d &&\n"
                "  ff step deploy -- ./deploy.sh\n"
                "name=$(ff ask name 'What shall it be called?' --text)",
    .notes = NOTES "ff suspended shows the question. ff approve EID [--reject] answers yes or\n"
                   "no, ff send EID NAME TEXT anything. It prints the answer, and ends with 0\n"
                   "after yes, y, ok, true, approve or approved, with 1 after anything else, and\n"
                   "with 124 when nobody has answered in time. A late or repeated answer\n"
                   "serves no later question.",
    .options = ask_options,
    .storeless = true,
    .run = run_ask,
};

const struct cli_verb cli_verb_receive = {
    .name = "receive",
    .summary = "in a command of ff run or ff work: wait for a signal",
    .usage = "receive NAME [--key K] [--timeout T] [--cleanup]",
    .examples = "parcel=$(ff receive shipped --timeout 14d) || ff step refund -- ./refund.sh",
    .notes = NOTES "It prints what ff send EID NAME has brought, before or after this call. Each\n"
                   "signal is received once. When none comes in time it ends with 1.",
    .options = options,
    .storeless = true,
    .run = run_receive,
};
