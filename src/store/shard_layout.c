/*
 * Reads and creates the layout of a sharded store: see shard_layout.h.
 */
#include "store/shard_layout.h"

#include "base/error.h"
#include "store/calls.h"

#include <stdio.h>

enum ff_rc shard_layout_read(struct store_session *reader, uint32_t *count,
                             struct ff_error *error) {
  struct setting key = {.name = TEXT_LIT(SHARD_LAYOUT_SETTING)};
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &key};
  struct arena arena;
  int64_t now;
  *count = 0;
  arena_init(&arena);
  enum ff_rc rc = store_fetch(reader, &arena, &get, 1, NULL, 0, &now, error);
  const struct setting *stored = get.record;
  if (rc == FF_OK && (get.unreadable || (stored && !shard_count_parse(stored->value, count))))
    rc = error_field(error, FF_CODE_corruption, "value",
                     "setting: value: the stored number of shards is invalid");
  arena_fini(&arena);
  return rc;
}

/* Every engine saves the number of partitions when it opens a store. Inserting that setting in the
 * same commit therefore conflicts with an engine that is creating an ordinary store. */
enum ff_rc shard_layout_create(struct store_session *writer, uint32_t count, uint32_t partitions,
                               struct ff_error *error) {
  if (partitions < count)
    return error_field(error, FF_CODE_config, "flow_partitions",
                       "must be at least the number of shards (%u), got %u", count, partitions);
  struct arena arena;
  arena_init(&arena);
  const struct setting rows[] = {
      {{.version = 1}, TEXT_LIT("num_flow_partitions"), arena_printf(&arena, "%u", partitions)},
      {{.version = 1}, TEXT_LIT(SHARD_LAYOUT_SETTING), arena_printf(&arena, "%u", count)}};
  const struct record_write writes[] = {
      {.kind = RECORD_INSERT, .record_kind = RECORD_KIND_setting, .record = &rows[0]},
      {.kind = RECORD_INSERT, .record_kind = RECORD_KIND_setting, .record = &rows[1]}};
  struct store_group group = {
      .changes = {.writes = writes, .write_count = ARRAY_LEN(writes), .valid_until = INT64_MAX}};
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &rows[0]};
  int64_t now;
  enum ff_rc rc = store_fetch(writer, &arena, &get, 1, NULL, 0, &now, error);
  if (get.record) group.changes.write_count = 0;
  if (rc == FF_OK) rc = store_apply(writer, &group, 1, error);
  if (rc == FF_OK && group.outcome == STORE_UNKNOWN)
    rc = error_set(error, FF_CODE_transport,
                   "the store did not confirm a write; if the URL has a wait parameter, check that "
                   "each primary has that many replicas, then try again");
  arena_fini(&arena);
  return rc;
}

enum ff_rc shard_layout_check(const struct store *home, uint32_t stored, struct ff_error *error) {
  uint32_t wanted = home->traits.wanted_shards;
  char actual[16] = "no";
  if (!wanted || wanted == stored) return FF_OK;
  if (stored) snprintf(actual, sizeof actual, "%u", stored);
  return error_field(error, FF_CODE_config, "url",
                     "the URL has shards=%u, but the store was created with %s shards; remove the "
                     "parameter, or use `ff move` to copy the store to a new prefix",
                     wanted, actual);
}
