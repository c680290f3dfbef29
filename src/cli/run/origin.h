/*
 * The path that a directory had when its own store was created. The store identifies the files of `ff run` by it.
 *
 * The path is saved in .flowfabric/origin. For stores of releases that didn't save it, it is derived from the
 * idempotency keys of the lines, which start with the paths of their files.
 */
#ifndef CLI_RUN_ORIGIN_H
#define CLI_RUN_ORIGIN_H

#include "cli/cli.h"

#include <limits.h>

/* `url` is the directory's own store. Returns false if the origin is unknown, which is treated as not moved. */
bool run_origin_find(const char *url, const char *directory, char out[PATH_MAX]);
/* Whether a store exists whose origin is not yet known from the origin file or from its keys. */
bool run_origin_missing(const char *directory);
/* Saves the origin, unless it is already saved. */
void run_origin_keep(const char *directory);

#endif
