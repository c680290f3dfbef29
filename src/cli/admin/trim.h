/*
 * Lets `ff call trim_retention` delete more runs than one call of the operation can.
 */
#ifndef CLI_ADMIN_TRIM_H
#define CLI_ADMIN_TRIM_H

#include "cli/cli.h"

/* Repeats the operation until it has deleted args->batch_size runs or finds no more, and reports its progress. */
enum ff_rc cli_trim_in_batches(struct cli *, const struct ff_trim_retention_args *args,
                               struct ff_trim_retention_result *total, struct ff_error *);

#endif
