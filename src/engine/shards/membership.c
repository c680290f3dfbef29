/*
 * Saves and checks the membership of shards and home: see membership.h.
 */
#include "engine/shards/membership.h"

#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "store/calls.h"
#include "store/copy.h"
#include "store/mark.h"

#include <stdio.h>
#include <stdlib.h>

/* No release copies a setting with this prefix to a backup or another store. */
#define MEMBER_SETTING MARK_PREFIX "member"
#define PARTITIONS_SETTING "num_flow_partitions"

/* Sets *value to 0 if the setting is absent, and to 1 if it is not a number. */
static enum ff_rc read_setting(struct store_session *reader, const char *name, uint64_t *value,
                               struct ff_error *error) {
  struct setting key = {.name = ff_text(name)};
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &key};
  struct arena arena;
  int64_t now;
  arena_init(&arena);
  enum ff_rc rc = store_fetch(reader, &arena, &get, 1, NULL, 0, &now, error);
  const struct setting *stored = rc == FF_OK ? get.record : NULL;
  if (!stored || !parse_u64(stored->value, value)) *value = stored || get.unreadable;
  arena_fini(&arena);
  return rc;
}

static enum ff_rc read_own_setting(struct engine *e, const char *name, uint64_t *value,
                                   struct ff_error *error) {
  struct store_session *reader;
  TRY(reader_take(e, &reader, error));
  enum ff_rc rc = read_setting(reader, name, value, error);
  reader_give(e, reader);
  return rc;
}

static enum ff_rc read_store_setting(struct store *store, const char *name, uint64_t *value,
                                     struct ff_error *error) {
  struct store_session *reader;
  TRY(store_session_open(store, STORE_READER, &reader, error));
  enum ff_rc rc = read_setting(reader, name, value, error);
  store_session_close(reader);
  return rc;
}

static enum ff_rc read_recreate_option(bool *is_set, struct ff_error *error) {
  const char *text = getenv("FF_RECREATE_SHARDS");
  *is_set = text && strcmp(text, "1") == 0;
  if (*is_set || !text || !*text || strcmp(text, "0") == 0) return FF_OK;
  return error_field(error, FF_CODE_config, "FF_RECREATE_SHARDS", "must be 0 or 1, got \"%.64s\"",
                     text);
}

/* ---- the members of an open store ---- */

bool membership_is_lost(const struct ff_error *error) {
  return ff_error_context_get(error, "store_is_empty") != NULL;
}

static enum ff_rc require(const struct shards *shards, bool is_member, struct ff_error *error) {
  if (is_member || !shards->has_membership) return FF_OK;
  (void)error_set(error, FF_CODE_transport, "a shard has lost its data; " MEMBERSHIP_ADVICE);
  error_context(error, "store_is_empty", "true");
  return FF_TRANSPORT;
}

enum ff_rc membership_verify(const struct shards *shards, struct store_session *reader,
                             struct ff_error *error) {
  uint64_t found = 0;
  TRY(read_setting(reader, MEMBER_SETTING, &found, error));
  return require(shards, found, error);
}

enum ff_rc membership_check(struct engine *member, struct ff_error *error) {
  uint64_t found = 0;
  TRY(read_own_setting(member, MEMBER_SETTING, &found, error));
  return require(executor_of(member)->shard->shards, found, error);
}

enum ff_rc membership_load(struct shards *shards, struct ff_error *error) {
  uint64_t found = 0;
  TRY(read_own_setting(shards->home->engine, MEMBER_SETTING, &found, error));
  shards->has_membership = found;
  return FF_OK;
}

enum { PLACE_SIZE = 40 };

static struct ff_str format_place(char place[PLACE_SIZE], uint32_t index, uint32_t count) {
  if (index == count) snprintf(place, PLACE_SIZE, "shard home of %u", count);
  else snprintf(place, PLACE_SIZE, "shard %u of %u", index, count);
  return ff_text(place);
}

/* Home still counts the permits that an emptied shard held. This report stays unanswered, so an
 * engine repeats it, and home then audits its loans. */
static enum ff_rc report_lost_permits(struct engine *member, struct ff_error *error) {
  struct report_permits_args args = {.for_audit = true};
  struct permit_message report = {0};
  uint64_t is_member = 0;
  TRY(read_own_setting(member, MEMBER_SETTING, &is_member, error));
  return is_member ? FF_OK : run_step(member, OP_report_permits, &args, &report, error);
}

enum ff_rc membership_join(struct engine *member, bool is_starting, struct ff_error *error) {
  struct shard *shard = executor_of(member)->shard;
  bool recreates = false;
  if (is_starting) TRY(read_recreate_option(&recreates, error));
  if (!member->is_writable || (shard->shards->has_membership && !recreates))
    return membership_check(member, error);
  if (shard->shards->has_membership) TRY(report_lost_permits(member, error));
  char place[PLACE_SIZE];
  struct check_setting_args args = {sizeof args, TEXT_LIT(MEMBER_SETTING),
                                    format_place(place, shard->index, shard->shards->count)};
  struct check_setting_result result;
  TRY(run_step(member, OP_check_setting, &args, &result, error));
  if (shard == shard->shards->home) shard->shards->has_membership = true;
  return FF_OK;
}

/* ---- an empty home ---- */

struct survivor {
  uint32_t count, index;
  uint64_t partitions; /* 0 if no engine has ever opened that shard */
};

/* Writes nothing. Returns false if the shard's server is unreachable. */
static bool visit(struct ff_str url, struct survivor *shard) {
  struct store_options options = {
      .dev_mode = true, .visitor = true, .shard_count = shard->count, .shard_index = shard->index};
  struct store *store = NULL;
  struct ff_error error;
  enum ff_rc rc = store_open(url, &options, &store, &error);
  if (rc == FF_OK) rc = read_store_setting(store, PARTITIONS_SETTING, &shard->partitions, &error);
  store_close(store);
  return rc != FF_TRANSPORT || membership_is_lost(&error);
}

/* A shard's hash tag depends on the number of shards, which was lost with home. For each number,
 * the first, middle and last shards are far enough apart to be on different primaries. */
static struct survivor find_survivor(struct ff_str url) {
  bool is_reachable[] = {true, true, true};
  for (uint32_t count = SHARDS_MIN; count <= SHARDS_MAX; count++)
    for (uint32_t i = 0; i < ARRAY_LEN(is_reachable); i++) {
      struct survivor shard = {.count = count, .index = i * (count - 1) / 2};
      if (!is_reachable[i] || (i == 1 && !shard.index)) continue;
      is_reachable[i] = visit(url, &shard);
      if (shard.partitions) return shard;
    }
  return (struct survivor){0};
}

struct home {
  struct store *store;
  struct engine *engine; /* lends a session, unless it is NULL */
};

/* A read-only engine finds no schema in an empty home. */
static enum ff_rc read_home_partitions(struct home home, uint64_t *count, struct ff_error *error) {
  struct ff_error why;
  enum ff_rc rc = home.engine ? read_own_setting(home.engine, PARTITIONS_SETTING, count, &why)
                              : read_store_setting(home.store, PARTITIONS_SETTING, count, &why);
  if (rc == FF_OK || membership_is_lost(&why)) return FF_OK;
  if (error) *error = why;
  return why.rc;
}

/* Leaves *shard unchanged unless home has been emptied. */
static enum ff_rc detect_emptied_home(struct home home, struct ff_str url, struct survivor *shard,
                                      struct ff_error *error) {
  uint64_t partitions = 0;
  struct store_use use;
  if (home.store->traits.backend != FF_backend_valkey) return FF_OK;
  TRY(read_home_partitions(home, &partitions, error));
  if (partitions) return FF_OK;
  TRY(store_room(home.store, &use, error));
  if (use.primaries < 2) return FF_OK; /* one server loses all members at once */
  struct survivor found = find_survivor(url);
  /* Another engine may have created the store in the meantime. It writes to home first. */
  TRY(read_home_partitions(home, &partitions, error));
  if (!partitions) *shard = found;
  return FF_OK;
}

static enum ff_rc report_emptied_home(struct survivor shard, struct ff_error *error) {
  return error_set(
      error, FF_CODE_corruption,
      "shard home has lost its data, but shard %u of %u still exists; " MEMBERSHIP_ADVICE,
      shard.index, shard.count);
}

enum ff_rc shards_reject_emptied_home(struct engine *e, struct ff_str url, struct ff_error *error) {
  struct survivor shard = {0};
  bool recreates;
  TRY(detect_emptied_home((struct home){e->store, e}, url, &shard, error));
  if (!shard.count) return FF_OK;
  TRY(read_recreate_option(&recreates, error));
  if (!recreates) return report_emptied_home(shard, error);
  TRY(shard_layout_check(e->store, shard.count, error));
  e->store->traits.wanted_shards = shard.count;
  e->config.flow_partitions = (uint32_t)shard.partitions;
  return FF_OK;
}

/* ---- stores that are opened without an engine ---- */

enum ff_rc membership_check_home(struct store *home, struct ff_str url, struct ff_error *error) {
  struct survivor shard = {0};
  TRY(detect_emptied_home((struct home){.store = home}, url, &shard, error));
  return shard.count ? report_emptied_home(shard, error) : FF_OK;
}

enum ff_rc membership_check_shard(struct store_session *home, struct store_session *shard,
                                  uint32_t index, struct ff_error *error) {
  uint64_t has_membership = 0, is_member = 0;
  TRY(read_setting(home, MEMBER_SETTING, &has_membership, error));
  TRY(read_setting(shard, MEMBER_SETTING, &is_member, error));
  if (is_member || !has_membership) return FF_OK;
  return error_set(error, FF_CODE_corruption, "shard %u has lost its data; " MEMBERSHIP_ADVICE,
                   index);
}

enum ff_rc membership_save(struct store_session *reader, struct store_session *writer,
                           uint32_t index, uint32_t count, struct ff_error *error) {
  char place[PLACE_SIZE];
  struct setting row = {
      {.version = 1}, TEXT_LIT(MEMBER_SETTING), format_place(place, index, count)};
  const void *rows[] = {&row};
  uint64_t is_member = 0;
  TRY(read_setting(reader, MEMBER_SETTING, &is_member, error));
  return is_member ? FF_OK : copy_insert(writer, RECORD_KIND_setting, rows, 1, error);
}
