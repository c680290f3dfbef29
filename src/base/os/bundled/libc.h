/*
 * The functions of glibc that both macOS and Windows lack. Their builds include this header before
 * every source file.
 */
#ifndef BASE_OS_BUNDLED_LIBC_H
#define BASE_OS_BUNDLED_LIBC_H

#include "base/os/bundled/sort.h"

#include <stdlib.h>
#include <string.h>

#ifdef __APPLE__
extern char **environ;
#endif

/* The programs are never installed with privileges. */
#define secure_getenv getenv

#define qsort os_stable_sort

#define explicit_bzero os_explicit_bzero
static inline void os_explicit_bzero(void *bytes, size_t size) {
  memset(bytes, 0, size);
  __asm__ volatile("" : : "r"(bytes) : "memory");
}

#define memrchr os_memrchr
static inline void *os_memrchr(const void *bytes, int byte, size_t size) {
  while (size--)
    if (((const unsigned char *)bytes)[size] == (unsigned char)byte) return (char *)bytes + size;
  return NULL;
}

#endif
