/*
 * Locks, syncs and paths on Windows.
 */
#include "base/os/file.h"

#include "base/os/windows/win32.h"

/* Windows locks also block reading, so ours lies far beyond the end of any file. */
#define LOCK_OFFSET_HIGH 0x7fffff00u
/* The bytes that SQLite locks while it reads a database, as its file format documents them. */
#define SQLITE_SHARED_FIRST 0x40000002u
#define SQLITE_SHARED_BYTES 510u

enum { RELEASE_ATTEMPTS = 5, RELEASE_PAUSE_MS = 20 };

/* Windows releases the locks of a killed process with a delay, so an exclusive lock is retried. */
bool os_lock(int fd, enum os_lock kind, bool wait) {
  bool exclusive = kind == OS_LOCK_EXCLUSIVE;
  DWORD flags = (exclusive ? LOCKFILE_EXCLUSIVE_LOCK : 0) | (wait ? 0 : LOCKFILE_FAIL_IMMEDIATELY);
  os_unlock(fd);
  for (int attempt = 1;; attempt++) {
    OVERLAPPED at = {.OffsetHigh = LOCK_OFFSET_HIGH};
    if (LockFileEx(win32_handle(fd), flags, 0, 1, 0, &at)) return true;
    (void)win32_fail();
    if (errno != EWOULDBLOCK || !exclusive || attempt == RELEASE_ATTEMPTS) return false;
    Sleep(RELEASE_PAUSE_MS);
  }
}

void os_unlock(int fd) { (void)UnlockFile(win32_handle(fd), 0, LOCK_OFFSET_HIGH, 1, 0); }

/* A lock cannot be queried, so it is taken for an instant. */
bool os_has_database_lock(int fd) {
  HANDLE file = win32_handle(fd);
  if (!LockFile(file, SQLITE_SHARED_FIRST, 0, SQLITE_SHARED_BYTES, 0))
    return GetLastError() == ERROR_LOCK_VIOLATION;
  (void)UnlockFile(file, SQLITE_SHARED_FIRST, 0, SQLITE_SHARED_BYTES, 0);
  return false;
}

int os_find_descriptor(const struct stat *file) {
  (void)file;
  return -1;
}

int os_sync(int fd) { return FlushFileBuffers(win32_handle(fd)) ? 0 : win32_fail(); }

/* NTFS journals names itself. Flushing a directory is undocumented, so a failure is not an error. */
int os_sync_directory(const char *path) {
  wchar_t wide[PATH_MAX];
  if (!win32_wide_path(path, wide)) return errno;
  HANDLE directory = CreateFileW(wide, GENERIC_WRITE, FILE_SHARE_READ | FILE_SHARE_WRITE, NULL,
                                 OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS, NULL);
  if (directory == INVALID_HANDLE_VALUE) return 0;
  (void)FlushFileBuffers(directory);
  CloseHandle(directory);
  return 0;
}

bool os_disk_space(const char *path, uint64_t *available_bytes, uint64_t *total_bytes) {
  wchar_t wide[PATH_MAX], volume[PATH_MAX];
  ULARGE_INTEGER available, total;
  if (!win32_wide_path(path, wide)) return false;
  if (!GetVolumePathNameW(wide, volume, PATH_MAX) ||
      !GetDiskFreeSpaceExW(volume, &available, &total, NULL))
    return win32_fail() == 0;
  *available_bytes = available.QuadPart;
  *total_bytes = total.QuadPart;
  return true;
}

static bool is_separator(char c) { return c == '/' || c == '\\'; }

bool os_path_is_absolute(const char *path) {
  return is_separator(path[0]) || (path[0] && path[1] == ':' && is_separator(path[2]));
}

char *os_last_separator(const char *path) {
  for (size_t i = strlen(path); i-- > 0;)
    if (is_separator(path[i])) return (char *)(uintptr_t)path + i;
  return NULL;
}

int os_watch_open(void) {
  errno = ENOTSUP;
  return -1;
}

void os_watch_add(int watch, const char *path, enum os_watch what) {
  (void)watch, (void)path, (void)what;
}
