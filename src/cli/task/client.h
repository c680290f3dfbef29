/*
 * Sends requests from a program in a task's command to the task's runner (server.h).
 */
#ifndef CLI_TASK_CLIENT_H
#define CLI_TASK_CLIENT_H

#include "cli/cli.h"
#include "message.h"

#include <sys/types.h>

struct task_client {
  int fd;
  pid_t runner; /* 0 = not known */
};

/* Returns CLI_OK. Outside a task, or if the task is over, prints an error and returns the exit code. */
int task_client_open(const struct cli *cli, struct task_client *client);
void task_client_close(struct task_client *client);

/* Starts a request about a step, which task_client_ask sends. */
void task_client_begin(struct task_message *question, const char *what, const char *name,
                       const char *key);
/* Returns false if the task was lost or released. Our process group is then about to be stopped, and exiting would
 * let the script continue, so call task_client_wait_for_end. */
bool task_client_ask(const struct task_client *client, const struct task_message *question,
                     struct task_message *answer);
/* Waits long enough for the runner to stop this process, and exits if it hasn't. */
_Noreturn void task_client_wait_for_end(void);
/* Prints the runner's error and returns the exit code. */
int task_client_refused(const char *name, const struct task_message *answer);
/* Reports that the step has failed without an attempt. */
void task_client_report_unstarted(const struct task_client *client, int code, const char *why);
/* Reports a usage error in the same way, if there is a runner. Returns `code`. */
int task_client_report_usage(const struct cli *cli, int code);

#endif
