/*
 * Randomness from the kernel.
 *
 * Nothing is buffered: a pool in the process would repeat itself in the child of a fork.
 */
#include "base/base.h"

#include "base/os/os.h"

uint64_t random_u64(void) {
  uint64_t value;
  INVARIANT(os_random(&value, sizeof value));
  return value;
}
