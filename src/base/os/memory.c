/*
 * See memory.h.
 */
#define _GNU_SOURCE /* madvise */
#include "base/os/memory.h"

#include <stdio.h>
#include <stdlib.h>

#ifdef __linux__
#include <malloc.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

/* Numbers that are missing stay 0. */
static void read_numbers(const char *path, size_t *first, size_t *second) {
  FILE *file = fopen(path, "re");
  if (!file) return;
  (void)!fscanf(file, "%zu %zu", first, second);
  fclose(file);
}

struct os_memory os_memory_limits(void) {
  struct os_memory limits = {0, 0};
  struct rlimit space;
  size_t ignored;
  if (getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur != RLIM_INFINITY)
    limits.address_space = (size_t)space.rlim_cur;
  read_numbers("/sys/fs/cgroup/memory.max", &limits.resident, &ignored); /* a container's own */
  return limits;
}

struct os_memory os_memory_used(void) {
  size_t mapped = 0, resident = 0, page = (size_t)sysconf(_SC_PAGESIZE);
  read_numbers("/proc/self/statm", &mapped, &resident);
  return (struct os_memory){mapped * page, resident * page};
}

size_t os_allocation_size(void *block) { return malloc_usable_size(block); }

void *os_allocate_huge(size_t page_bytes, size_t size) {
  void *block = aligned_alloc(page_bytes, size);
  if (block) (void)madvise(block, size, MADV_HUGEPAGE);
  return block;
}
#else
#ifdef __APPLE__
#include <malloc/malloc.h>
size_t os_allocation_size(void *block) { return malloc_size(block); }
#else
#include <malloc.h>
size_t os_allocation_size(void *block) { return _msize(block); }
#endif

struct os_memory os_memory_limits(void) { return (struct os_memory){0, 0}; }
struct os_memory os_memory_used(void) { return (struct os_memory){0, 0}; }

void *os_allocate_huge(size_t page_bytes, size_t size) {
  (void)page_bytes, (void)size;
  return NULL;
}
#endif

void os_memory_trim(void) {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}
