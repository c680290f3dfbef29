/*
 * Temporary directories that last as long as one process and are private to its user.
 */
#ifndef CLI_FOLDER_H
#define CLI_FOLDER_H

#include "cli.h"

/* Creates PREFIX-XXXXXX in $TMPDIR, or in /tmp if $TMPDIR is unset, relative or too long. On failure, sets errno and
 * leaves `out` empty. */
bool folder_make(const char *prefix, char *out, size_t out_size);
/* Removes the directory and its contents. Does nothing for "". */
void folder_remove(const char *folder);

#endif
