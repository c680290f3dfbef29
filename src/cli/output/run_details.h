/*
 * The status, key and parent of a run in the output of ff get and ff list, and the options that ff submit and ff send
 * share.
 */
#ifndef CLI_OUTPUT_RUN_DETAILS_H
#define CLI_OUTPUT_RUN_DETAILS_H

#include "cli/cli.h"

/* What is printed as JSON for a run. */
struct cli_run {
  struct ff_execution execution;
  struct ff_run_details details;
};
/* The fields of an execution, followed by status, key, parent and dismissed. */
const struct ff_struct *cli_run_description(void);

/* With `whole`, it also returns the input, the result and the ancestors. */
enum ff_rc cli_describe_run(struct cli *, const char *id, bool whole,
                            struct ff_describe_run_result *, struct ff_error *);

/* Submits with the options for a repeated key. An error names the option that the user typed. */
enum ff_rc cli_submit_with_options(struct cli *, struct ff_submit_args *, struct ff_submit_result *,
                                   struct ff_error *);

#endif
