/*
 * Counters by name, in memory.
 */
#ifndef ENGINE_TRANSFER_TALLY_H
#define ENGINE_TRANSFER_TALLY_H

#include "base/base.h"

/* Zero is an empty tally. */
struct tally {
  struct arena arena;
  struct tally_entry **buckets;
  size_t bucket_count, count;
};

/* A name is any bytes. Each group has its own names. */
void tally_add(struct tally *tally, uint32_t group, struct ff_str name);
void tally_set(struct tally *tally, uint32_t group, struct ff_str name, uint32_t value);
uint32_t tally_get(const struct tally *tally, uint32_t group, struct ff_str name);
void tally_fini(struct tally *tally);

#endif
