/*
 * Splits the duration of a retried step into running time and backoff, as the console does.
 */
#ifndef CLI_OUTPUT_STEP_TIME_H
#define CLI_OUTPUT_STEP_TIME_H

#include "cli/cli.h"

/* Shared by the steps of one run. Set `cli` and `run_id`, and zero the rest. */
struct cli_step_times {
  struct cli *cli;
  const char *run_id;
  size_t steps_read;
  struct ff_list_events_result history;
};

/* Leaves `out` unchanged if the step was not retried or its attempts are unavailable. */
void cli_step_time_text(struct cli_step_times *, const struct ff_step *, char *out,
                        size_t out_size);
void cli_step_times_fini(struct cli_step_times *);

#endif
