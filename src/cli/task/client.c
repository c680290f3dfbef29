/*
 * The connection from a command of a task to its runner: see client.h.
 */
#include "client.h"

#include "cli/args.h"
#include "cli/child/child.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* While the runner's backlog is full, Linux reports EAGAIN. */
static int connect_patiently(const char *path) {
  int fd;
  while ((fd = os_unix_connect(path)) < 0 && errno == EAGAIN) cli_sleep_ms(10);
  return fd;
}

int task_client_open(const struct cli *cli, struct task_client *client) {
  const char *verb = cli->verb->name, *task = getenv("FF_TASK");
  const char *path = task ? strchr(task, ':') : NULL;
  if (!path)
    return cli_error(CLI_USAGE,
                     "`ff %s` must be called from a command started by `ff run`, `ff work` or "
                     "`ff flow run`",
                     verb);
  if (*++path != '/')
    return cli_error(CLI_USAGE,
                     "%s: the worker could not create its temporary directory: %s; check $TMPDIR",
                     verb, path);
  client->fd = connect_patiently(path);
  if (client->fd < 0 || !os_socket_set_blocking(client->fd))
    return cli_error(CLI_USAGE, "%s: cannot reach the worker that started this command: %s: %s",
                     verb, path, strerror(errno));
  client->runner = os_peer_pid(client->fd);
  return CLI_OK;
}

void task_client_close(struct task_client *client) { child_close(&client->fd); }

void task_client_begin(struct task_message *question, const char *what, const char *name,
                       const char *key) {
  const char *task = getenv("FF_TASK"), *within = getenv("FF_STEP_KEY");
  task_message_add(question, "ask", what);
  task_message_add_number(question, "task", task ? strtoll(task, NULL, 10) : 0);
  task_message_add(question, "name", name);
  task_message_add(question, "key", key);
  task_message_add_number(question, "output_pipe", task_pipe_id(STDOUT_FILENO));
  if (within) task_message_add(question, "within", within);
}

void task_client_report_unstarted(const struct task_client *client, int code, const char *why) {
  struct task_message report = {0}, answer = {0};
  task_client_begin(&report, "not_started", "", "");
  task_message_add_number(&report, "exit", code);
  task_message_add(&report, "why", why);
  if (task_message_send(client->fd, &report)) (void)task_message_receive(client->fd, &answer);
  task_message_fini(&report);
  task_message_fini(&answer);
}

int task_client_report_usage(const struct cli *cli, int code) {
  struct task_client client = {.fd = -1};
  char why[64];
  snprintf(why, sizeof why, "`ff %s` has invalid arguments", cli->verb->name);
  if (code == CLI_USAGE && getenv("FF_TASK") && task_client_open(cli, &client) == CLI_OK)
    task_client_report_unstarted(&client, code, why);
  task_client_close(&client);
  return code;
}

bool task_client_ask(const struct task_client *client, const struct task_message *question,
                     struct task_message *answer) {
  static const char too_long[] = "the name, key or question is too long";
  if (question->texts_len > TASK_TEXTS_MAX) {
    task_message_add(answer, "state", "refused");
    task_message_add(answer, "why", too_long);
    task_client_report_unstarted(client, CLI_USAGE, too_long);
    return true;
  }
  return task_message_send(client->fd, question) && task_message_receive(client->fd, answer) &&
         strcmp(task_message_text(answer, "state"), "gone") != 0;
}

void task_client_wait_for_end(void) {
  cli_sleep_ms(2 * CHILD_GRACE_MS);
  _exit(cli_error(CLI_UNREACHABLE, "lost the connection to the worker that started this command"));
}

int task_client_refused(const char *name, const struct task_message *answer) {
  int code = (int)task_message_number(answer, "exit");
  return cli_error(code ? code : CLI_USAGE, "step '%s': %s", name,
                   task_message_text(answer, "why"));
}
