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
  struct ff_run_details details; /* zero if the server predates them */
};
/* The fields of an execution, followed by status, key, parent and dismissed. */
const struct ff_struct *cli_run_description(void);

/* describe_run, or describe_execution on a server that lacks it. whole: with input, result and ancestors. */
enum ff_rc cli_describe_run(struct cli *, const char *id, bool whole,
                            struct ff_describe_run_result *, struct ff_error *);

/* Submits, and reports an error if the server has ignored the options for a repeated key. */
enum ff_rc cli_submit_with_options(struct cli *, struct ff_submit_args *, struct ff_submit_result *,
                                   struct ff_error *);
/* Fails if the server is from before store format 8, and would silently ignore the option. */
int cli_require_server_support(struct cli *, const char *option);

#endif
