/*
 * See digest.h.
 */
#include "op/values/digest.h"

#include "base/hash/hmac.h"

struct ff_str sha256_hex(struct arena *arena, struct ff_str text) {
  uint8_t digest[HMAC_SIZE];
  char *hex = arena_alloc(arena, 2 * sizeof digest + 1);
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  hex_encode(digest, sizeof digest, hex);
  return text_of(hex, 2 * sizeof digest);
}

struct uuid sha256_uuid(struct ff_str text) {
  uint8_t digest[HMAC_SIZE];
  struct uuid id;
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  memcpy(id.b, digest, sizeof id.b);
  id.b[6] = (uint8_t)(0x80 | (id.b[6] & 0x0f));
  id.b[8] = (uint8_t)(0x80 | (id.b[8] & 0x3f));
  return id;
}
