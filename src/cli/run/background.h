/*
 * Makes a shell command fail if one of its background jobs fails, unless it has waited for that job or killed it.
 *
 * Only the shell can do this. It reaps a job that ends before it does, so a subreaper would never see the status.
 */
#ifndef CLI_RUN_BACKGROUND_H
#define CLI_RUN_BACKGROUND_H

#include "cli/cli.h"

/* Returns the NUL-terminated script that the program `shell` should run for `command`. A command without background
 * jobs is only copied. */
struct ff_str background_script(struct arena *arena, const char *shell, struct ff_str command);

#endif
