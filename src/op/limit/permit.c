/*
 * What home and the shards have in common: see permit.h.
 */
#include "op/limit/permit.h"

#include "op/limit/window.h"

#include <stdio.h>

int64_t permit_capacity(const struct named_limit *bounds, enum permit_kind kind) {
  if (!bounds) return -1;
  if (kind == PERMIT_RUNNING) return bounds->max_running;
  if (kind == PERMIT_OPEN) return bounds->max_open;
  return bounds->per.len ? windows_capacity(bounds->per, (struct ff_bytes){NULL, 0}, 0) : -1;
}

int64_t permit_bounds_hash(const struct named_limit *bounds) {
  const uint64_t prime = UINT64_C(1099511628211);
  if (!bounds) return 0;
  uint64_t hash = hash_fnv1a64(bounds->per.ptr, bounds->per.len);
  hash = (hash ^ (uint64_t)bounds->max_running) * prime;
  hash = (hash ^ (uint64_t)bounds->max_open) * prime;
  return (int64_t)(hash >> 2) + 1;
}

size_t limit_state_decode(struct ff_str text, void *state, size_t size) {
  size_t filled = 0;
  memset(state, 0, size);
  for (size_t at = 0; at < text.len && filled < size; at++) {
    uint64_t number = 0;
    for (; at < text.len && text.ptr[at] != ' '; at++)
      number = number * 10 + (uint64_t)(text.ptr[at] - '0');
    memcpy((char *)state + filled, &number, sizeof number);
    filled += sizeof number;
  }
  return filled;
}

struct ff_str limit_state_encode(struct arena *arena, const void *state, size_t size) {
  enum { NUMBER_BYTES = 22 };
  if (!size) return (struct ff_str){NULL, 0};
  char *text = arena_alloc(arena, size / sizeof(uint64_t) * NUMBER_BYTES);
  size_t length = 0;
  for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
    unsigned long long number;
    memcpy(&number, (const char *)state + at, sizeof number);
    length += (size_t)snprintf(text + length, NUMBER_BYTES, at ? " %llu" : "%llu", number);
  }
  return text_of(text, length);
}

size_t permit_state_decode(const struct named_limit *l, void *state, size_t size) {
  return limit_state_decode(l ? l->permits : (struct ff_str){NULL, 0}, state, size);
}

void permit_state_encode(struct tx *tx, struct named_limit *l, const void *state, size_t size) {
  l->permits = limit_state_encode(tx_arena(tx), state, size);
}

enum ff_rc permit_edit_limit(struct tx *tx, struct ff_str name, struct named_limit **out) {
  struct named_limit key = {.name = arena_text(tx_arena(tx), name)};
  const struct named_limit *read = NULL;
  TRY(tx_get_named_limit(tx, &key, &read));
  *out = read ? tx_edit_named_limit(tx, read) : tx_insert_named_limit(tx, &key);
  return FF_OK;
}
