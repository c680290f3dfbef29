/*
 * The POSIX file and string functions that Windows lacks or implements differently. The build includes
 * this header before every source file.
 *
 * Paths are UTF-8 and may use either kind of slash. Files are binary, are not inherited, and can be
 * renamed or deleted while they are open. The user ID is 1 for the current user, 0 for the system and
 * its administrators, and 2 for other users. The mode is 0600 or 0700 only if no other user has access.
 */
#ifndef BASE_OS_WINDOWS_LIBC_H
#define BASE_OS_WINDOWS_LIBC_H

#include "base/os/bundled/libc.h"

#include <direct.h>
#include <errno.h>
#include <fcntl.h>
#include <io.h>
#include <limits.h>
#include <process.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#undef PATH_MAX
#define PATH_MAX 4096
#undef EWOULDBLOCK
#define EWOULDBLOCK EAGAIN
#define EDQUOT 200
#define SIGHUP 1 /* never raised */
#define O_CLOEXEC 0
#define O_NONBLOCK 0
#define O_NOFOLLOW 0x1000000
#define S_ISLNK(mode) 0

typedef _sigset_t sigset_t;

#undef stat
#undef fstat
#undef ftruncate
#define stat os_stat
struct os_stat {
  uint64_t st_dev, st_ino;
  unsigned st_mode, st_nlink, st_uid, st_gid;
  int64_t st_size, st_blocks;
  time_t st_mtime;
};

int os_stat(const char *path, struct os_stat *out);
int os_fstat(int fd, struct os_stat *out);
int os_open(const char *path, int flags, ...);
FILE *os_fopen(const char *path, const char *mode);
int os_fclose(FILE *file);
int os_mkdir(const char *path, unsigned mode);
int os_rename(const char *from, const char *to);
int os_access(const char *path, int mode);
int os_ftruncate(int fd, int64_t size);
int os_isatty(int fd);
char *os_strerror(int number);
#define fstat(fd, out) os_fstat(fd, out)
#define lstat(path, out) os_stat(path, out)
#define open(...) os_open(__VA_ARGS__)
#define fopen(path, mode) os_fopen(path, mode)
#define fclose(file) os_fclose(file)
#define mkdir(path, mode) os_mkdir(path, mode)
#define rename(from, to) os_rename(from, to)
#define access(path, mode) os_access(path, mode)
#define ftruncate(fd, size) os_ftruncate(fd, size)
#define isatty(fd) os_isatty(fd)
#define strerror(number) os_strerror(number)
#define timegm(parts) _mkgmtime(parts)
#define geteuid() 1u

/* The result has forward slashes, as in C:/data/app.db. */
char *realpath(const char *path, char *out);
int link(const char *existing, const char *name);
int fchown(int fd, unsigned user, unsigned group);
int mkostemp(char *pattern, int flags);
char *mkdtemp(char *pattern);
ssize_t pread(int fd, void *bytes, size_t size, int64_t offset);
ssize_t pwrite(int fd, const void *bytes, size_t size, int64_t offset);
ssize_t getline(char **line, size_t *capacity, FILE *file);
int dprintf(int fd, const char *format, ...);
/* The text and its size are set by fclose. */
FILE *open_memstream(char **text, size_t *size);
int setenv(const char *name, const char *value, int replace);
int unsetenv(const char *name);
char *strndup(const char *text, size_t most);
void *memmem(const void *bytes, size_t size, const void *part, size_t part_size);

#endif
