/*
 * CRC-32C, half a byte at a time: what each of the 16 halves does to the sum (polynomial 0x82f63b78,
 * bits reversed); and the sum of large blocks, four words at a time.
 */
#include "base/hash/crc.h"

#include "base/base.h"

#include <endian.h>

static const uint32_t table[16] = {
    0x00000000u, 0x105ec76fu, 0x20bd8edeu, 0x30e349b1u,
    0x417b1dbcu, 0x5125dad3u, 0x61c69362u, 0x7198540du,
    0x82f63b78u, 0x92a8fc17u, 0xa24bb5a6u, 0xb21572c9u,
    0xc38d26c4u, 0xd3d3e1abu, 0xe330a81au, 0xf36e6f75u,
};

uint32_t crc32c(uint32_t crc, const void *data, size_t size) {
  const uint8_t *p = data;
  crc = ~crc;
  for (size_t i = 0; i < size; i++) {
    crc ^= p[i];
    crc = table[crc & 15] ^ crc >> 4;
    crc = table[crc & 15] ^ crc >> 4;
  }
  return ~crc;
}

static uint64_t stir(uint64_t sum, uint64_t word) {
  sum = (sum ^ word) * 0x9e3779b97f4a7c15u;
  return (sum ^ sum >> 32) * 0xbf58476d1ce4e5b9u;
}

uint64_t block_sum(uint64_t seed, const void *ptr, size_t len) {
  /* Four sums that do not wait for each other's multiplications. */
  uint64_t lanes[4] = {seed, seed + 1, seed + 2, seed + 3}, words[4];
  const uint8_t *p = ptr;
  size_t left = len;
  for (; left >= sizeof words; p += sizeof words, left -= sizeof words) {
    memcpy(words, p, sizeof words);
    for (unsigned i = 0; i < 4; i++) lanes[i] = stir(lanes[i], le64toh(words[i]));
  }
  memset(words, 0, sizeof words);
  if (left) memcpy(words, p, left);
  uint64_t sum = len;
  for (unsigned i = 0; i < 4; i++) sum = hash_mix64(sum ^ stir(lanes[i], le64toh(words[i])));
  return sum;
}
