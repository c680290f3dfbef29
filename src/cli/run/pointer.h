/*
 * Pointers from job and flow files to the stores that ran them. A file needs one if it was run from a directory that
 * doesn't contain it.
 *
 * They are symbolic links in `ran`, next to the user's default file, named by the hash of the file's path. A pointer
 * is only a hint, so callers check that the store knows the file.
 */
#ifndef CLI_RUN_POINTER_H
#define CLI_RUN_POINTER_H

#include "cli/cli.h"

#include <limits.h>

/* Does nothing if the user has no state directory. */
void run_pointer_keep(const char *path, const char *directory);
/* Finds the directory that the file was last run from. Returns false if it is unknown. */
bool run_pointer_find(const char *path, char directory[PATH_MAX]);

#endif
