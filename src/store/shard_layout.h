/*
 * The layout of a sharded store: the number of its shards, saved as a setting at home.
 *
 * A URL opens home. The same URL with store_options.shard_count and shard_index opens a shard.
 */
#ifndef STORE_SHARD_LAYOUT_H
#define STORE_SHARD_LAYOUT_H

#include "store/store.h"

enum { SHARDS_MIN = 2, SHARDS_MAX = 16 };
#define SHARD_COUNT_RANGE "from 2 to 16"
#define SHARD_LAYOUT_SETTING "shards.count"

static inline bool shard_count_parse(struct ff_str text, uint32_t *count) {
  uint64_t number;
  if (!parse_u64(text, &number) || number < SHARDS_MIN || number > SHARDS_MAX) return false;
  *count = (uint32_t)number;
  return true;
}

/* Sets *count to 0 for an ordinary store. */
enum ff_rc shard_layout_read(struct store_session *reader, uint32_t *count,
                             struct ff_error *error) MUST_USE;
/* Does nothing if an engine has ever opened the store, so read the layout afterwards. */
enum ff_rc shard_layout_create(struct store_session *writer, uint32_t count, uint32_t partitions,
                               struct ff_error *error) MUST_USE;
/* Fails if the URL names a number of shards other than the stored one. */
enum ff_rc shard_layout_check(const struct store *home, uint32_t stored,
                              struct ff_error *error) MUST_USE;

#endif
