/*
 * Locks, syncs and paths. Other file operations use the POSIX functions, which windows/libc.h
 * provides on Windows. There, mode 0600 or 0700 becomes an access list for the current user alone.
 */
#ifndef BASE_OS_FILE_H
#define BASE_OS_FILE_H

#include "base/os/os.h"

#include <sys/stat.h>

enum os_lock { OS_LOCK_SHARED, OS_LOCK_EXCLUSIVE };

/* Takes an advisory lock that lasts until the descriptor is closed or the process ends. It conflicts
 * with other descriptors of this process too. Changing the kind of a lock is not atomic. Without
 * `wait`, a conflict fails with EWOULDBLOCK. */
bool os_lock(int fd, enum os_lock kind, bool wait);
void os_unlock(int fd);
/* Whether a SQLite connection of any process holds a lock on the file. */
bool os_has_database_lock(int fd);
/* A descriptor of this process that refers to the file, or -1. Closing another descriptor of such a
 * file would release SQLite's locks. Windows has no such rule, and always returns -1. */
int os_find_descriptor(const struct stat *file);

/* Like fsync, but it also flushes the drive's cache on macOS. */
int os_sync(int fd);
/* Persists the names in a directory. Returns 0 or an errno value. */
int os_sync_directory(const char *path);

bool os_disk_space(const char *path, uint64_t *available_bytes, uint64_t *total_bytes);
/* A file without a name, open for reading and writing. Not on Windows. */
int os_anonymous_file(const char *label);

bool os_path_is_absolute(const char *path);
/* The last slash of the path, or on Windows the last slash or backslash. NULL if there is none. */
char *os_last_separator(const char *path);

/* File change notifications. os_watch_open fails in the portable back end, so its caller must poll. */
enum os_watch { OS_WATCH_WRITES, OS_WATCH_NEW_FILES };
int os_watch_open(void);
void os_watch_add(int watch, const char *path, enum os_watch what);

#endif
