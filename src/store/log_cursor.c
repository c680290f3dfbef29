/*
 * Cursors of stores with one event log: see log_cursor.h.
 */
#include "store/log_cursor.h"

enum { CURSOR_SIZE = 9 };

static void put_position(uint8_t *cursor, size_t shard, uint64_t event_id) {
  for (unsigned i = 0; i < 8; i++) cursor[1 + 8 * shard + i] = (uint8_t)(event_id >> (56 - 8 * i));
}

struct ff_bytes log_cursor_mint(struct arena *arena, enum ff_backend backend, uint64_t event_id) {
  return log_cursor_mint_sharded(arena, backend, &event_id, 1);
}

enum ff_rc log_cursor_read(struct ff_bytes cursor, enum ff_backend backend, uint64_t *event_id,
                           bool *beginning, struct ff_error *e) {
  const uint8_t *p = cursor.ptr;
  *event_id = 0;
  *beginning = cursor.len == 1;
  bool good = cursor.len && p[0] == backend && (cursor.len == 1 || cursor.len == CURSOR_SIZE);
  for (size_t i = 1; good && i < cursor.len; i++) *event_id = *event_id << 8 | p[i];
  if (good && *event_id <= INT64_MAX) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "cursor", "cursor does not belong to this backend");
}

struct ff_bytes log_cursor_mint_sharded(struct arena *arena, enum ff_backend backend,
                                        const uint64_t *positions, uint32_t shards) {
  size_t size = 1 + sizeof *positions * shards;
  uint8_t *out = arena_alloc(arena, size);
  out[0] = (uint8_t)backend;
  for (uint32_t i = 0; i < shards; i++) put_position(out, i, positions[i]);
  return (struct ff_bytes){out, size};
}

enum ff_rc log_cursor_of_shard(struct arena *arena, struct ff_bytes *cursor, uint32_t shard,
                               uint32_t shards, struct ff_error *e) {
  const uint8_t *all = cursor->ptr;
  if (cursor->len <= 1) return FF_OK; /* the end or the beginning of every log */
  if (cursor->len != 1 + sizeof(uint64_t) * shards)
    return error_field(e, FF_CODE_invalid_input, "cursor",
                       "cursor does not belong to this backend, which has %u shards", shards);
  uint8_t *own = arena_copy(arena, all, CURSOR_SIZE);
  memcpy(own + 1, all + 1 + sizeof(uint64_t) * shard, sizeof(uint64_t));
  *cursor = (struct ff_bytes){own, CURSOR_SIZE};
  return FF_OK;
}

struct ff_bytes log_cursor_rewind(struct arena *arena, struct ff_bytes cursor, uint64_t event_id) {
  size_t shards = cursor.len / sizeof event_id;
  uint8_t *out = arena_copy(arena, cursor.ptr, cursor.len);
  put_position(out, event_id % shards, event_id / shards - 1);
  return (struct ff_bytes){out, cursor.len};
}
