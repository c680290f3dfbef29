/*
 * The machine's clocks.
 *
 * Decisions of the engine must never read these: they use the store's clock, once per operation
 * (CV-3).
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1
#endif

#include "base/base.h"

#include <time.h>

int64_t clock_wall_ms(void) {
  struct timespec now;
  INVARIANT(clock_gettime(CLOCK_REALTIME, &now) == 0);
  return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t clock_monotonic_us(void) {
  struct timespec now;
  INVARIANT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
  return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* What counts the time that a suspended machine slept. */
#ifdef CLOCK_BOOTTIME
#define SINCE_BOOT CLOCK_BOOTTIME
#else
#define SINCE_BOOT CLOCK_MONOTONIC
#endif

int64_t clock_boot_us(void) {
  struct timespec now;
  INVARIANT(clock_gettime(SINCE_BOOT, &now) == 0);
  return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}
