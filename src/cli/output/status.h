/*
 * The word for a run's status, as the console shows it.
 */
#ifndef CLI_OUTPUT_STATUS_H
#define CLI_OUTPUT_STATUS_H

#include "cli/cli.h"

/* `details` is NULL or zero if the caller has not read them. */
const char *cli_status_word(const struct ff_execution *, const struct ff_run_details *details);
/* Whether runs in this state can have different statuses. */
bool cli_state_is_ambiguous(uint8_t public_state);

/* Reads the run if its state is ambiguous. */
const char *cli_read_status(struct cli *, const char *id, uint8_t public_state);

/* Why the run was cancelled, or else its last error. A cancelled run can have the error of an earlier attempt. */
struct ff_str cli_run_reason(const struct ff_execution *);

/* A run of a flow that waits for earlier runs. The API reports it as awaiting_children. */
#define CLI_AWAITING_DEPENDENCIES "awaiting_dependencies"

#endif
