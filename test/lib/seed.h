/*
 * The first seed of a randomized test. It is fixed, so that a failure repeats, unless FF_SEED sets
 * another one, as `./dev soak` does.
 */
#ifndef TEST_LIB_SEED_H
#define TEST_LIB_SEED_H

#include <stdint.h>
#include <stdlib.h>

static inline uint64_t test_first_seed(void) {
  const char *seed = getenv("FF_SEED");
  return seed != NULL && *seed != '\0' ? strtoull(seed, NULL, 10) : 1;
}

#endif
