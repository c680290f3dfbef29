/*
 * Runs as text, in the words of the console.
 */
#ifndef CLI_OUTPUT_RUN_VIEW_H
#define CLI_OUTPUT_RUN_VIEW_H

#include "out.h"

void cli_run_table_init(const struct cli *, struct cli_table *);
void cli_run_table_add(const struct cli *, struct cli_table *, const struct ff_execution *,
                       const struct ff_run_details *);
void cli_show_run(struct cli *, const struct ff_describe_run_result *);
/* Prints the status and cause of a run that failed because of a step. False for any other run. */
bool cli_show_failed_step(struct cli *, const char *id);
/* Prints the `status` line, and returns an exit code. */
int cli_show_status(struct cli *, const char *id);
const char *cli_attempt_status(const struct ff_attempt *);
/* Prints nothing unless the run is dismissed. */
void cli_show_dismissal(const struct ff_describe_run_result *);
/* The plan of `ff retry --dry-run`. */
void cli_show_retry_plan(struct cli *, const struct ff_preview_retry_result *);
/* The `queues` table with the number of runs in each. Returns an exit code. */
int cli_show_queues(struct cli *, struct ff_lanes);

/* A page of the console, if the store is behind a server whose address is known. Free it. `run` may be NULL. */
char *cli_console_link(const struct cli *, const char *run);
void cli_show_time(const char *name, int64_t ms);
/* As rows of `ff get`. */
void cli_show_warnings(struct ff_run_warnings warnings);
/* Shows the ID and status of the after_failure handler, if the run has one. */
void cli_show_failure_handler(struct cli *cli, const struct ff_execution *run);
/* On standard error, each with its run's ID. */
void cli_print_warnings(struct ff_run_warnings warnings);
/* The caller clears the result. */
enum ff_rc cli_count_unfinished(struct cli *, struct ff_count_runs_result *, struct ff_error *);

#endif
