/*
 * `ff events RUN` for people (style.h): who did what to a run, and when.
 */
#ifndef CLI_OUTPUT_HISTORY_H
#define CLI_OUTPUT_HISTORY_H

#include "cli/cli.h"

/* Merges the run's events with its creation, its approvals and the signals that its steps received. */
int cli_show_history(struct cli *, const char *id);
/* Prints how long the run has been queued, running and waiting, as a line of `ff get`. */
void cli_show_time_spent(struct cli *, const struct ff_execution *);

#endif
