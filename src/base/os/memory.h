/*
 * The memory that this process uses and may use.
 */
#ifndef BASE_OS_MEMORY_H
#define BASE_OS_MEMORY_H

#include "base/os/os.h"

/* In bytes. 0 means unlimited or unknown, which is always the case on macOS and Windows. */
struct os_memory {
  size_t address_space, resident;
};
struct os_memory os_memory_limits(void);
struct os_memory os_memory_used(void);
/* Returns freed memory to the system, if the allocator can. */
void os_memory_trim(void);
/* The usable size of a block from malloc. */
size_t os_allocation_size(void *block);
/* A block for free() that is backed by huge pages. NULL if the system has none. */
void *os_allocate_huge(size_t page_bytes, size_t size);

#endif
