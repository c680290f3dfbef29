/*
 * Finds the store with the earlier runs of a job or flow file, and the path that identifies the file there.
 *
 * A directory's own store (.flowfabric) moves with the directory. Files in the directory keep the path they had when
 * the store was created, and so do neighboring files that moved along. Any other store identifies a file by its
 * absolute path, so that identical files of different projects stay separate.
 */
#ifndef CLI_RUN_PLACE_H
#define CLI_RUN_PLACE_H

#include "run.h"

/* If no store was named, chooses the first that knows the file: that of this directory, of the file's directory, of
 * its parents, or of the directory that it was last run from. Defaults to this directory's own store. Returns the
 * file's path in that store, which the caller frees. `kind` and `key` identify the queues (file.h). */
char *run_place_find(struct cli *cli, const char *path, const char *kind, const char *key);
/* Call before the run opens its store. If an earlier release was killed while it used the store, the origin can be
 * read only after the store is brought up to date. */
void run_place_recover(struct run *run);
/* Records the directory's path, in case it is moved later, and that its store has this file. The store must be open
 * for writing. */
void run_place_keep(const struct cli *cli, const char *path);
/* Call after submitting. Prints a note if all lines were new, but the first command has already run from a file with
 * another path. */
void run_place_note(struct run *run);

#endif
