/*
 * Computes step idempotency keys. This is separate from step.c, which compares strings that are not secrets.
 */
#include "base/hash/hmac.h"
#include "worker/worker.h"

/* Frees `text`, which holds the prefix. */
static void hash_step(struct buffer *text, struct ff_str name, struct ff_str key, char *out) {
  uint8_t digest[HMAC_SIZE];
  buffer_append_text(text, name);
  buffer_append_char(text, '\n');
  buffer_append_text(text, key);
  sha256((struct ff_bytes){text->ptr, text->len}, digest);
  buffer_fini(text);
  hex_encode(digest, EFFECT_KEY_LEN / 2, out);
}

void effect_key_make(struct ff_str prefix, struct ff_str name, struct ff_str key,
                     char out[EFFECT_KEY_LEN + 1]) {
  struct buffer text;
  buffer_init(&text);
  buffer_append_text(&text, prefix);
  hash_step(&text, name, key, out);
}

void ff_step_effect_key(const char *execution_id, uint32_t generation, struct ff_str name,
                        struct ff_str key, char out[FF_EFFECT_KEY_SIZE]) {
  struct buffer text;
  buffer_init(&text);
  buffer_append_c(&text, execution_id);
  buffer_append_char(&text, '\n');
  buffer_append_u64(&text, generation);
  buffer_append_char(&text, '\n');
  hash_step(&text, name, key, out);
}
