/*
 * The options of the commands in change.c.
 */
#ifndef CLI_CONTROL_CHANGE_OPTIONS_H
#define CLI_CONTROL_CHANGE_OPTIONS_H

#include "cli/args.h"
#include "cli/inspect/select.h"

/* OWN is the first of a command's own options. */
enum { TASK_QUEUE = CLI_SELECT_OPTIONS, STDIN, DRY_RUN, OWN };
#define TARGET_ROWS \
  CLI_SELECT_ROWS, \
  [TASK_QUEUE] = {"include-task-queue", 0, NULL, "let --queue match runs by their task's queue"}, \
  [STDIN] = {"stdin", 0, NULL, "read run IDs from standard input, one per line"}
#define CHANGE_ROWS                                                                 \
  TARGET_ROWS, [DRY_RUN] = {"dry-run", 0, NULL, "list the matching runs without changing them"}

static const struct cli_option end_options[] = {
    CHANGE_ROWS,
    [OWN] = {"reason", 0, "TEXT", "reason to record on the run"},
    {"ask", 0, NULL, "request cancellation, so that the task can clean up"},
    {NULL, 0, NULL, NULL},
};
#define REPLAY_ROWS                                                              \
  [OWN] = {"from", 0, "STEP", "repeat this step and every step that started after it"}, \
  {"from-key", 0, "KEY", "key of the --from step (default: all that failed)"},   \
  {"fresh", 0, NULL, "discard all saved results and repeat every step"},         \
  {"keep", 0, NULL, "reuse the saved results of failed steps too"}
static const struct cli_option replay_options[] = {CHANGE_ROWS, REPLAY_ROWS, {NULL, 0, NULL, NULL}};
static const struct cli_option retry_options[] = {
    TARGET_ROWS,
    [DRY_RUN] = {"dry-run", 0, NULL, "show which results would be kept and which steps repeat"},
    REPLAY_ROWS,
    {"force", 0, NULL, "ignore the retry limit; with --fresh, a failed undo too"},
    {"now", 0, NULL, "end the backoff of runs that are retrying"},
    {NULL, 0, NULL, NULL},
};
static const struct cli_option cancel_options[] = {
    CHANGE_ROWS,
    [OWN] = {"reason", 0, "TEXT", "reason to record on the run"},
    {NULL, 0, NULL, NULL},
};
static const struct cli_option block_options[] = {
    CHANGE_ROWS,
    [OWN] = {"reason", 0, "TEXT", "reason to record on the run"},
    {"for", 0, "WHAT", "what to wait for: worker (default), budget or quota"},
    {NULL, 0, NULL, NULL},
};
static const struct cli_option options[] = {CHANGE_ROWS, {NULL, 0, NULL, NULL}};

#endif
