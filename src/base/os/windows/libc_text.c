/*
 * The POSIX string and environment functions of libc.h.
 */
#include "base/base.h"

char *os_strerror(int number) {
  static const struct {
    int number;
    char *text;
  } missing[] = {{EADDRINUSE, "Address already in use"},
                 {EADDRNOTAVAIL, "Cannot assign requested address"},
                 {EAFNOSUPPORT, "Address family not supported"},
                 {ECONNABORTED, "Connection aborted"},
                 {ECONNREFUSED, "Connection refused"},
                 {ECONNRESET, "Connection reset by peer"},
                 {EDQUOT, "Disk quota exceeded"},
                 {EHOSTUNREACH, "No route to host"},
                 {ENETUNREACH, "Network is unreachable"},
                 {ENOBUFS, "No buffer space available"},
                 {ENOTCONN, "Socket is not connected"},
                 {ENOTSUP, "Operation not supported"},
                 {ETIMEDOUT, "Connection timed out"}};
  for (size_t i = 0; i < ARRAY_LEN(missing); i++)
    if (missing[i].number == number) return missing[i].text;
  return (strerror)(number);
}

ssize_t getline(char **line, size_t *capacity, FILE *file) {
  size_t len = 0;
  for (int c = 0; c != '\n' && (c = getc(file)) != EOF;) {
    if (!*line || len + 2 > *capacity) *line = heap_realloc(*line, *capacity = 2 * len + 128);
    (*line)[len++] = (char)c;
  }
  if (len) (*line)[len] = '\0';
  return len ? (ssize_t)len : -1;
}

int dprintf(int fd, const char *format, ...) {
  char *text;
  va_list arguments;
  va_start(arguments, format);
  int len = __mingw_vasprintf(&text, format, arguments);
  va_end(arguments);
  if (len < 0) return -1;
  len = write(fd, text, (unsigned)len);
  free(text);
  return len;
}

/* Windows cannot store an empty value, so that removes the variable. */
int setenv(const char *name, const char *value, int replace) {
  return (!replace && getenv(name)) || _putenv_s(name, value) == 0 ? 0 : -1;
}

int unsetenv(const char *name) { return setenv(name, "", 1); }

char *strndup(const char *text, size_t most) {
  size_t len = strnlen(text, most);
  char *copy = calloc(len + 1, 1);
  return copy ? memcpy(copy, text, len) : NULL;
}

void *memmem(const void *bytes, size_t size, const void *part, size_t part_size) {
  for (size_t at = 0; at + part_size <= size; at++)
    if (memcmp((const char *)bytes + at, part, part_size) == 0)
      return (char *)(uintptr_t)bytes + at;
  return NULL;
}
