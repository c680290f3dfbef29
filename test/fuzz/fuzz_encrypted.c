/*
 * Any client can write the header of an encrypted value, so reading it must be safe for any bytes.
 */
#include "fuzz.h"

#include "op/values/encrypted.h"

const struct ff_str fuzz_seeds[] = {
    SEED("{\"$jwe\":\"eyJkaWdlc3RzIjpbImEiLDEsImIiXSwibGltaXRfa2V5cyI6eyIvdCI6ImFjbWU_Pz4ifX0..a.b."
         "c\"}"),
    SEED(" { \"$jwe\" : \"e30..\" }"),
    SEED("{\"$jwe\":\"."),
    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_str value = text_of((const char *)data, size), seed = fuzz_seeds[0];
  struct arena arena;
  arena_init(&arena);
  struct ff_strs identities = value_identities(&arena, value);
  struct ff_str key = encrypted_limit_key(&arena, value, TEXT_LIT("/t"));
  INVARIANT(identities.count > 0 && key.len <= size);
  INVARIANT(value_is_encrypted(value) || (!key.len && text_equal(identities.items[0], value)));
  INVARIANT(!text_equal(value, seed) || (identities.count == 2 && key.len == 7));
  INVARIANT(values_are_equal(&arena, value, seed) == values_are_equal(&arena, seed, value));
  arena_fini(&arena);
  return 0;
}
