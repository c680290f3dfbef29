/*
 * Helpers that the files of this folder share.
 */
#ifndef BASE_OS_WINDOWS_WIN32_H
#define BASE_OS_WINDOWS_WIN32_H

#include <stdbool.h>
#include <windows.h>

/* Sets errno from GetLastError and returns -1. */
int win32_fail(void);
/* Converts a UTF-8 path. Sets errno if it is invalid or too long. */
bool win32_wide_path(const char *path, wchar_t out[PATH_MAX]);
/* Converts to UTF-8 with forward slashes, and removes a \\?\ prefix. */
bool win32_narrow_path(const wchar_t *path, char *out, size_t size);
static inline HANDLE win32_handle(int fd) { return (HANDLE)_get_osfhandle(fd); }

/* Attributes for a new file or directory that only the current user can open. NULL on failure. */
SECURITY_ATTRIBUTES *win32_private_attributes(void);
/* Sets st_uid and the permission bits, as libc.h describes them. */
void win32_describe_access(HANDLE file, struct stat *out);

#endif
