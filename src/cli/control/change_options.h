/*
 * The options of the commands in change.c and hold.c.
 */
#ifndef CLI_CONTROL_CHANGE_OPTIONS_H
#define CLI_CONTROL_CHANGE_OPTIONS_H

#include "change.h"

static const struct cli_option end_options[] = {
    CHANGE_ROWS,
    [OWN] = {"reason", 0, "TEXT", "reason to record on the run"},
    {"ask", 0, NULL, "request cancellation, so that the task can clean up"},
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
