/*
 * What blocks of files are checked with: CRC-32C (Castagnoli), and a faster sum for large ones.
 */
#ifndef BASE_HASH_CRC_H
#define BASE_HASH_CRC_H

#include <stddef.h>
#include <stdint.h>

/* Goes on from the sum of what lies before; 0 at the beginning. */
uint32_t crc32c(uint32_t crc, const void *data, size_t size);

/* Several gigabytes a second; any one changed word changes the sum. The same on every machine. */
uint64_t block_sum(uint64_t seed, const void *data, size_t size);

#endif
