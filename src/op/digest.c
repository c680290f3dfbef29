/*
 * See digest.h.
 */
#include "op/digest.h"

#include "base/hash/hmac.h"

struct ff_str sha256_hex(struct arena *arena, struct ff_str text) {
  static const char digits[] = "0123456789abcdef";
  uint8_t digest[HMAC_SIZE];
  char *hex = arena_alloc(arena, 2 * sizeof digest);
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  for (size_t i = 0; i < sizeof digest; i++) {
    hex[2 * i] = digits[digest[i] >> 4];
    hex[2 * i + 1] = digits[digest[i] & 15];
  }
  return text_of(hex, 2 * sizeof digest);
}
