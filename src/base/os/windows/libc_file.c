/*
 * The POSIX file functions of libc.h.
 */
#include "base/os/os.h"
#include "base/os/windows/win32.h"

#include <pthread.h>
#include <stdarg.h>

#define SHARE_ALL (FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE)
#define UNIX_EPOCH_TICKS 116444736000000000
#define TICKS_PER_SECOND 10000000

enum { NAME_ATTEMPTS = 100 };

/* Opens a file or directory without access to its contents, which no other handle can prevent. */
static HANDLE open_for_query(const char *path) {
  wchar_t wide[PATH_MAX];
  if (!win32_wide_path(path, wide)) return INVALID_HANDLE_VALUE;
  HANDLE file = CreateFileW(wide, READ_CONTROL | FILE_READ_ATTRIBUTES, SHARE_ALL, NULL,
                            OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS, NULL);
  if (file == INVALID_HANDLE_VALUE) (void)win32_fail();
  return file;
}

static int describe(HANDLE file, struct stat *out) {
  BY_HANDLE_FILE_INFORMATION info;
  DWORD type = GetFileType(file);
  *out = (struct stat){.st_mode = type == FILE_TYPE_CHAR ? S_IFCHR : S_IFIFO, .st_nlink = 1};
  if (type == FILE_TYPE_CHAR || type == FILE_TYPE_PIPE) return 0;
  if (!GetFileInformationByHandle(file, &info)) return win32_fail();
  FILETIME written = info.ftLastWriteTime;
  int64_t ticks = (int64_t)written.dwHighDateTime << 32 | written.dwLowDateTime;
  out->st_mode = info.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY ? S_IFDIR : S_IFREG;
  out->st_dev = info.dwVolumeSerialNumber;
  out->st_ino = (uint64_t)info.nFileIndexHigh << 32 | info.nFileIndexLow;
  out->st_nlink = info.nNumberOfLinks;
  out->st_size = (int64_t)info.nFileSizeHigh << 32 | info.nFileSizeLow;
  out->st_blocks = (out->st_size + 511) / 512;
  out->st_mtime = (ticks - UNIX_EPOCH_TICKS) / TICKS_PER_SECOND;
  win32_describe_access(file, out);
  return 0;
}

int os_fstat(int fd, struct stat *out) { return describe(win32_handle(fd), out); }

int os_stat(const char *path, struct stat *out) {
  HANDLE file = open_for_query(path);
  if (file == INVALID_HANDLE_VALUE) return -1;
  int result = describe(file, out);
  CloseHandle(file);
  return result;
}

char *realpath(const char *path, char *out) {
  wchar_t wide[PATH_MAX];
  char narrow[PATH_MAX];
  HANDLE file = open_for_query(path);
  if (file == INVALID_HANDLE_VALUE) return NULL;
  DWORD len = GetFinalPathNameByHandleW(file, wide, PATH_MAX, FILE_NAME_NORMALIZED);
  if (!len) (void)win32_fail();
  if (len >= PATH_MAX) errno = ENAMETOOLONG;
  CloseHandle(file);
  if (!len || len >= PATH_MAX || !win32_narrow_path(wide, narrow, sizeof narrow)) return NULL;
  return out ? memcpy(out, narrow, strlen(narrow) + 1) : strdup(narrow);
}

int os_access(const char *path, int mode) {
  wchar_t wide[PATH_MAX];
  return win32_wide_path(path, wide) ? _waccess(wide, mode & ~X_OK) : -1;
}

/* ---- opening ---- */

static DWORD disposition_of(int flags) {
  if (!(flags & O_CREAT)) return flags & O_TRUNC ? TRUNCATE_EXISTING : OPEN_EXISTING;
  return flags & O_EXCL ? CREATE_NEW : flags & O_TRUNC ? CREATE_ALWAYS : OPEN_ALWAYS;
}

int os_open(const char *path, int flags, ...) {
  wchar_t wide[PATH_MAX];
  va_list arguments;
  va_start(arguments, flags);
  bool is_private = (flags & O_CREAT) && !(va_arg(arguments, int) & 077);
  va_end(arguments);
  SECURITY_ATTRIBUTES *attributes = is_private ? win32_private_attributes() : NULL;
  if ((is_private && !attributes) || !win32_wide_path(path, wide)) return -1;
  DWORD rights = flags & O_RDWR     ? GENERIC_READ | GENERIC_WRITE
                 : flags & O_WRONLY ? GENERIC_WRITE
                                    : GENERIC_READ;
  DWORD options = (flags & O_NOFOLLOW ? FILE_FLAG_OPEN_REPARSE_POINT : 0) |
                  (flags & O_TEMPORARY ? FILE_FLAG_DELETE_ON_CLOSE : 0);
  HANDLE file = CreateFileW(wide, rights, SHARE_ALL, attributes, disposition_of(flags),
                            options | FILE_ATTRIBUTE_NORMAL, NULL);
  if (file == INVALID_HANDLE_VALUE) return win32_fail();
  int fd = _open_osfhandle((intptr_t)file, O_BINARY | O_NOINHERIT | (flags & O_APPEND));
  if (fd < 0) CloseHandle(file);
  return fd;
}

static FILE *stream_of(int fd, char kind, bool both) {
  const char mode[] = {kind, 'b', both ? '+' : '\0', '\0'};
  FILE *file = fd < 0 ? NULL : fdopen(fd, mode);
  if (!file && fd >= 0) close(fd);
  return file;
}

FILE *os_fopen(const char *path, const char *mode) {
  bool both = strchr(mode, '+') != NULL;
  int flags = both ? O_RDWR : *mode == 'r' ? O_RDONLY : O_WRONLY;
  if (*mode != 'r') flags |= O_CREAT | (*mode == 'a' ? O_APPEND : O_TRUNC);
  if (strchr(mode, 'x')) flags |= O_EXCL;
  return stream_of(open(path, flags, 0666), *mode, both);
}

static bool choose_name(char *pattern) {
  unsigned char bytes[6];
  char *end = pattern + strlen(pattern) - sizeof bytes;
  if (!os_random(bytes, sizeof bytes)) return false;
  for (size_t i = 0; i < sizeof bytes; i++)
    end[i] = "abcdefghijklmnopqrstuvwxyz012345"[bytes[i] % 32];
  return true;
}

int mkostemp(char *pattern, int flags) {
  for (int i = 0; i < NAME_ATTEMPTS && choose_name(pattern); i++) {
    int fd = open(pattern, O_RDWR | O_CREAT | O_EXCL | flags, 0600);
    if (fd >= 0 || errno != EEXIST) return fd;
  }
  return -1;
}

char *mkdtemp(char *pattern) {
  for (int i = 0; i < NAME_ATTEMPTS && choose_name(pattern); i++) {
    if (mkdir(pattern, 0700) == 0) return pattern;
    if (errno != EEXIST) break;
  }
  return NULL;
}

/* ---- names ---- */

int os_mkdir(const char *path, unsigned mode) {
  wchar_t wide[PATH_MAX];
  SECURITY_ATTRIBUTES *attributes = mode & 077 ? NULL : win32_private_attributes();
  if ((!(mode & 077) && !attributes) || !win32_wide_path(path, wide)) return -1;
  if (CreateDirectoryW(wide, attributes)) return 0;
  (void)win32_fail();
  if (GetFileAttributesW(wide) != INVALID_FILE_ATTRIBUTES) errno = EEXIST; /* also for a drive */
  return -1;
}

int os_rename(const char *from, const char *to) {
  wchar_t old_name[PATH_MAX], new_name[PATH_MAX];
  if (!win32_wide_path(from, old_name) || !win32_wide_path(to, new_name)) return -1;
  DWORD options = MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH;
  return MoveFileExW(old_name, new_name, options) ? 0 : win32_fail();
}

int link(const char *existing, const char *name) {
  wchar_t old_name[PATH_MAX], new_name[PATH_MAX];
  if (!win32_wide_path(existing, old_name) || !win32_wide_path(name, new_name)) return -1;
  return CreateHardLinkW(new_name, old_name, NULL) ? 0 : win32_fail();
}

/* Only root changes owners, and geteuid() is never 0. */
int fchown(int fd, unsigned user, unsigned group) {
  (void)fd, (void)user, (void)group;
  errno = EPERM;
  return -1;
}

/* ---- contents ---- */

/* Unlike POSIX, Windows moves the file position, so it is restored afterwards. */
static ssize_t transfer_at(int fd, void *bytes, size_t size, int64_t offset, bool writes) {
  OVERLAPPED at = {.Offset = (DWORD)offset, .OffsetHigh = (DWORD)(offset >> 32)};
  DWORD count = 0;
  int64_t position = _telli64(fd);
  bool done = writes ? WriteFile(win32_handle(fd), bytes, (DWORD)size, &count, &at)
                     : ReadFile(win32_handle(fd), bytes, (DWORD)size, &count, &at);
  ssize_t result = done || GetLastError() == ERROR_HANDLE_EOF ? (ssize_t)count : win32_fail();
  if (position >= 0) (void)_lseeki64(fd, position, SEEK_SET);
  return result;
}

ssize_t pread(int fd, void *bytes, size_t size, int64_t offset) {
  return transfer_at(fd, bytes, size, offset, false);
}

ssize_t pwrite(int fd, const void *bytes, size_t size, int64_t offset) {
  return transfer_at(fd, (void *)(uintptr_t)bytes, size, offset, true);
}

int os_ftruncate(int fd, int64_t size) {
  FILE_END_OF_FILE_INFO end = {.EndOfFile.QuadPart = size};
  bool done = SetFileInformationByHandle(win32_handle(fd), FileEndOfFileInfo, &end, sizeof end);
  return done ? 0 : win32_fail();
}

/* The C library also counts NUL as a terminal. */
int os_isatty(int fd) { return GetConsoleMode(win32_handle(fd), &(DWORD){0}) != 0; }

/* ---- memory streams, which are temporary files ---- */

static struct memory_stream {
  struct memory_stream *next;
  FILE *file;
  char **text;
  size_t *size;
} *memory_streams;
static pthread_mutex_t memory_streams_lock = PTHREAD_MUTEX_INITIALIZER;

FILE *open_memstream(char **text, size_t *size) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/ff-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : ".");
  struct memory_stream *stream = malloc(sizeof *stream);
  FILE *file = stream ? stream_of(mkostemp(path, O_TEMPORARY), 'w', true) : NULL;
  if (!file) {
    free(stream);
    return NULL;
  }
  pthread_mutex_lock(&memory_streams_lock);
  *stream = (struct memory_stream){memory_streams, file, text, size};
  memory_streams = stream;
  pthread_mutex_unlock(&memory_streams_lock);
  return file;
}

static bool read_back(const struct memory_stream *stream) {
  int64_t size = fflush(stream->file) == 0 ? _filelengthi64(fileno(stream->file)) : -1;
  *stream->text = size < 0 ? NULL : calloc((size_t)size + 1, 1);
  *stream->size = *stream->text ? (size_t)size : 0;
  return *stream->text && pread(fileno(stream->file), *stream->text, *stream->size, 0) == size;
}

int os_fclose(FILE *file) {
  pthread_mutex_lock(&memory_streams_lock);
  struct memory_stream **at = &memory_streams;
  while (*at && (*at)->file != file) at = &(*at)->next;
  struct memory_stream *stream = *at;
  if (stream) *at = stream->next;
  pthread_mutex_unlock(&memory_streams_lock);
  bool complete = !stream || read_back(stream);
  free(stream);
  return (fclose)(file) == 0 && complete ? 0 : EOF;
}
