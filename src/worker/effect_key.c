/*
 * Computes step idempotency keys. This is separate from step.c, which compares strings that are not secrets.
 */
#include "base/hash/hmac.h"
#include "worker/worker.h"

void effect_key_make(const char *execution_id, uint32_t generation, struct ff_str name,
                     struct ff_str key, char out[EFFECT_KEY_LEN + 1]) {
  uint8_t digest[HMAC_SIZE];
  struct buffer text;
  buffer_init(&text);
  buffer_printf(&text, "%s\n%u\n" TEXT_FMT "\n" TEXT_FMT, execution_id, generation, TEXT_ARG(name),
                TEXT_ARG(key));
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  buffer_fini(&text);
  hex_encode(digest, EFFECT_KEY_LEN / 2, out);
}

void ff_step_effect_key(const char *execution_id, uint32_t generation, struct ff_str name,
                        struct ff_str key, char out[FF_EFFECT_KEY_SIZE]) {
  effect_key_make(execution_id, generation, name, key.ptr ? key : TEXT_LIT(""), out);
}
