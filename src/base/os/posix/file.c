/*
 * Files on Linux and macOS.
 */
#define _GNU_SOURCE /* F_OFD_GETLK, memfd_create, mkostemp */
#include "base/os/file.h"

#include "base/base.h"
#include "base/descriptor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#else
#include <sys/mount.h>
#endif

enum { DESCRIPTORS_TRIED = 65536 }; /* if the system does not list them */

bool os_lock(int fd, enum os_lock kind, bool wait) {
  int operation = (kind == OS_LOCK_SHARED ? LOCK_SH : LOCK_EX) | (wait ? 0 : LOCK_NB);
  while (flock(fd, operation) != 0)
    if (errno != EINTR) return false;
  return true;
}

void os_unlock(int fd) { (void)flock(fd, LOCK_UN); }

/* F_OFD_GETLK also sees the locks of this process. F_GETLK is for kernels that lack it. */
bool os_has_database_lock(int fd) {
  struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
#ifdef F_OFD_GETLK
  if (fcntl(fd, F_OFD_GETLK, &lock) == 0) return lock.l_type != F_UNLCK;
#endif
  return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static bool refers_to(int fd, const struct stat *file) {
  struct stat st;
  return fstat(fd, &st) == 0 && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

int os_find_descriptor(const struct stat *file) {
  DIR *all = opendir(os_is_portable() ? "/dev/fd" : "/proc/self/fd");
  int found = -1;
  if (!all)
    for (int fd = 0; fd < DESCRIPTORS_TRIED && found < 0; fd++)
      if (refers_to(fd, file)) found = fd;
  for (struct dirent *entry; all && found < 0 && (entry = readdir(all));) {
    int64_t fd;
    if (parse_i64(ff_text(entry->d_name), &fd) && refers_to((int)fd, file)) found = (int)fd;
  }
  if (all) closedir(all);
  return found;
}

/* Some network file systems lack F_FULLFSYNC. Any other error must reach the caller. */
int os_sync(int fd) {
#ifdef __APPLE__
  int result;
  do result = fcntl(fd, F_FULLFSYNC);
  while (result == -1 && errno == EINTR);
  if (result != -1) return 0;
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return -1;
#endif
  return fsync(fd);
}

int os_sync_directory(const char *path) {
  int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return errno;
  int problem = os_sync(fd) == 0 || errno == EINVAL ? 0 : errno;
  close(fd);
  return problem;
}

bool os_disk_space(const char *path, uint64_t *available_bytes, uint64_t *total_bytes) {
#ifdef __linux__
  struct statvfs disk;
  if (statvfs(path, &disk) != 0) return false;
  uint64_t block = disk.f_frsize;
#else /* statvfs has 32-bit block counts on macOS */
  struct statfs disk;
  if (statfs(path, &disk) != 0) return false;
  uint64_t block = disk.f_bsize;
#endif
  *available_bytes = disk.f_bavail * block;
  *total_bytes = disk.f_blocks * block;
  return true;
}

int os_anonymous_file(const char *label) {
#ifdef __linux__
  if (!os_is_portable()) return memfd_create(label, MFD_CLOEXEC);
#endif
  char path[PATH_MAX];
  const char *folder = getenv("TMPDIR");
  snprintf(path, sizeof path, "%s/%s-XXXXXX", folder && *folder == '/' ? folder : "/tmp", label);
  int fd = mkostemp(path, O_CLOEXEC);
  if (fd >= 0) (void)unlink(path);
  return fd;
}

bool os_path_is_absolute(const char *path) { return path[0] == '/'; }

char *os_last_separator(const char *path) { return strrchr(path, '/'); }

int os_watch_open(void) {
#ifdef __linux__
  if (!os_is_portable()) return descriptor_above(inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
#endif
  errno = ENOTSUP;
  return -1;
}

void os_watch_add(int watch, const char *path, enum os_watch what) {
  (void)watch, (void)path, (void)what;
#ifdef __linux__
  uint32_t events = what == OS_WATCH_WRITES ? IN_MODIFY : IN_CREATE | IN_MOVED_TO;
  (void)inotify_add_watch(watch, path, events);
#endif
}
