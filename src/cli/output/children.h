/*
 * Connects a parent's steps with its child runs, for output that people read.
 */
#ifndef CLI_OUTPUT_CHILDREN_H
#define CLI_OUTPUT_CHILDREN_H

#include "cli/cli.h"

/* A run's key. A child without a key gets the key or name of the step that started it: `[bob]`. */
const char *cli_run_label(const struct cli *, const char *id, struct ff_str key, const char *parent,
                          char *out, size_t out_size);
/* The child that a step started; empty if the step is not a child. */
struct ff_id cli_child_of_step(const struct cli *, const char *id, struct ff_str name,
                               struct ff_str key);

#endif
