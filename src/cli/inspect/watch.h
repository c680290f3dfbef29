/*
 * Waiting for executions to end, shared by `ff wait` and `ff submit --wait`, and for a store that is away.
 */
#ifndef CLI_INSPECT_WATCH_H
#define CLI_INSPECT_WATCH_H

#include "cli/cli.h"

/* Opens the store without owning it, waits until the execution ended (cli->timeout_ms at most) and prints its result
 * bytes. CLI_OK only when it completed; CLI_NOT_COMPLETED after another end, CLI_UNREACHABLE when the time ran out.
 * */
int cli_watch_result(struct cli *cli, const char *execution_id);
/* Waits for one execution with cli->engine open; *execution must be released with ff_clear after CLI_OK, and only
 * then. */
int cli_watch(struct cli *cli, const char *execution_id,
              struct ff_describe_execution_result *execution);
/* Whether who follows something should ask again after this error: a server that is restarted or fails over is back
 * soon. Then it has slept a little. A file is not waited for: with its owner gone nobody may come back. until:
 * monotonic ms. */
bool cli_outlast(struct cli *cli, int64_t until, const struct ff_error *error);
/* Prints the stored result of an ended execution: its bytes (see terminal.h), or an object with -o json. */
int cli_print_result(struct cli *cli, const char *execution_id, const char *path, bool raw);

/* A live worker has registered for the lane, or one that has not holds work of it. */
bool cli_is_worked_on(struct cli *cli, struct ff_str lane);

#endif
