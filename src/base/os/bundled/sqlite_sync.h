/*
 * Included before SQLite's source on macOS. SQLite syncs directories with plain fsync, and it falls
 * back to fsync after any error of F_FULLFSYNC. With this header, both use os_sync instead.
 */
#ifndef BASE_OS_BUNDLED_SQLITE_SYNC_H
#define BASE_OS_BUNDLED_SQLITE_SYNC_H

#include <unistd.h>

int os_sync(int fd);
#define fsync os_sync

#endif
