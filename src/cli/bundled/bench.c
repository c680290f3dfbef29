/*
 * `ff bench` on macOS and Windows. The workloads measure through /proc and epoll, so they need Linux.
 */
#include "cli/args.h"

#include "base/os/os.h"

static int reject(struct cli *cli, int argc, char **argv) {
  (void)cli, (void)argc, (void)argv;
  return cli_error(CLI_USAGE, "`ff bench` is not available on " OS_NAME "; run it on Linux");
}

const struct cli_verb cli_verb_bench = {.name = "bench",
                                        .summary = "measure performance (Linux only)",
                                        .usage = "bench",
                                        .examples = "",
                                        .run = reject};
