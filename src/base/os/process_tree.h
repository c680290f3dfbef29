/*
 * Finds the descendants of a command that have moved to other process groups. POSIX only.
 */
#ifndef BASE_OS_PROCESS_TREE_H
#define BASE_OS_PROCESS_TREE_H

#include <stddef.h>

/* Stores up to `capacity` process groups of `session` that have a running, marked process, and returns their number.
 * `mark` is "NAME=" and the start of a value. A process is marked if its environment has such a variable. A process
 * without NAME is marked if its parent is. This reads all of /proc, and finds nothing on other systems than Linux. */
size_t os_find_marked_groups(int session, const char *mark, int *groups, size_t capacity);

#endif
