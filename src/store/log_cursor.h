/*
 * Cursors of stores that keep one event log: the tag byte of the store family and the big-endian id
 * of the last event seen; the tag byte alone is the beginning (ID-20).
 */
#ifndef STORE_LOG_CURSOR_H
#define STORE_LOG_CURSOR_H

#include "base/base.h"
#include "base/error.h"
#include "flowfabric/words.h"

/* One read_log of such a store. */
struct log_read {
  struct arena *arena;
  uint64_t after; /* moves behind the last event that is read */
  bool from_end, from_start;
  uint32_t limit;
  const struct event **events; /* out, like the rest */
  uint32_t count;
  bool dropped;
  bool held; /* events are there, but none may be read yet */
};

struct ff_bytes log_cursor_mint(struct arena *, enum ff_backend, uint64_t event_id);

/* The position a cursor stands at; *beginning: the tag byte alone, at 0. A cursor this family never
 * mints: invalid_input (SU-13). */
enum ff_rc log_cursor_read(struct ff_bytes cursor, enum ff_backend, uint64_t *event_id,
                           bool *beginning, struct ff_error *) MUST_USE;

/* The cursor of a sharded store has a position for each shard. The IDs of its events are those of their
 * shards, times the number of shards, plus the shard. */
static inline bool log_cursor_is_sharded(size_t length) { return length > 1 + sizeof(uint64_t); }
struct ff_bytes log_cursor_mint_sharded(struct arena *, enum ff_backend, const uint64_t *positions,
                                        uint32_t shards);
/* Replaces the cursor with that of one shard's own log. */
enum ff_rc log_cursor_of_shard(struct arena *, struct ff_bytes *cursor, uint32_t shard,
                               uint32_t shards, struct ff_error *) MUST_USE;
/* A copy of a sharded cursor, in which the event's shard is rewound to just before the event. */
struct ff_bytes log_cursor_rewind(struct arena *, struct ff_bytes cursor, uint64_t event_id);

#endif
