/*
 * Adopts the processes that this process's children leave behind. POSIX only, and only Linux can adopt them.
 */
#ifndef BASE_OS_ORPHANS_H
#define BASE_OS_ORPHANS_H

#include <stddef.h>

/* From now on, a descendant whose parent exits becomes our child. */
void os_adopt_orphans(void);
/* Reaps the children that have exited, but never `except`. */
void os_reap_children(int except);
/* Stores up to `capacity` unreaped children that are still in our session, and returns their number. This reads all of
 * /proc unless there is no child. */
size_t os_list_children(int *pids, size_t capacity);

#endif
