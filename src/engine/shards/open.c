/*
 * Opens the members of a sharded store.
 */
#include "engine/shards/open.h"

#include "base/thread.h"
#include "engine/boot.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/migrate/migrate.h"
#include "engine/migrate/raise.h"
#include "engine/shards/member.h"
#include "engine/shards/membership.h"
#include "engine/shards/view.h"
#include "store/calls.h"

enum { GRACE_TICK_MS = 10, GRACE_SILENCES = 2, GRACE_SLOWDOWN = 4 };

enum ff_rc shards_create_layout(struct engine *e, struct ff_error *error) {
  uint32_t wanted = e->store->traits.wanted_shards;
  if (!wanted) return FF_OK;
  prefetch_end(e);
  return shard_layout_create(executor_of(e)->slots.batches[0].writer, wanted,
                             e->config.flow_partitions, error);
}

enum ff_rc shards_read_layout(struct engine *e, struct ff_error *error) {
  const struct store_traits *traits = &e->store->traits;
  struct store_session *reader;
  uint32_t count;
  if (traits->backend != FF_backend_valkey && traits->backend != FF_backend_memory) return FF_OK;
  if (prefetch_lacks_setting(e, SHARD_LAYOUT_SETTING))
    return shard_layout_check(e->store, 0, error);
  TRY(reader_take(e, &reader, error));
  enum ff_rc rc = shard_layout_read(reader, &count, error);
  reader_give(e, reader);
  TRY(rc);
  e->config.shard_count = e->config.shard_index = count;
  return shard_layout_check(e->store, count, error);
}

static struct engine *new_shard_engine(struct shard *shard) {
  const struct engine *home = shard->shards->home->engine;
  uint32_t index = shard->index;
  struct engine_options options = home->options;
  options.open.flow_partitions = home->config.flow_partitions;
  if (options.open.seed) options.open.seed = hash_mix64(hash_mix64(options.open.seed) + index);
  struct engine *e = engine_new(&options, executor_of(home)->composites);
  e->config.shard_count = home->config.shard_count;
  e->config.shard_index = index;
  e->clock = home->clock;
  e->step_now = home->step_now;
  member_attach(e, shard);
  return e;
}

static enum ff_rc report_unopened(void *shard, struct ff_error *error) {
  return shard_error(shard, error);
}

/* With a stand-in, other code can treat a shard that is not open like any unreachable shard. */
struct engine *shard_new_stand_in(struct shard *shard) {
  struct engine *e = new_shard_engine(shard);
  struct store_faults faults = {
      .user = shard, .before_fetch = report_unopened, .before_apply = report_unopened};
  struct store_options options = {.faults = &faults, .dev_mode = true};
  enum ff_rc rc = store_memory_open(TEXT_LIT(""), &options, &e->store, NULL);
  if (rc == FF_OK)
    rc = store_session_open(e->store, STORE_WRITER, &executor_of(e)->slots.batches[0].writer, NULL);
  INVARIANT(rc == FF_OK);
  executor_of(e)->slots.count = 1;
  executor_of(e)->slots.free = 1;
  e->is_writable = true;
  e->config = shard->shards->front.config;
  e->config.shard_index = shard->index;
  return e;
}

static struct engine *boot_shard(struct shard *shard, bool is_starting, struct ff_error *error) {
  struct engine *e = new_shard_engine(shard);
  struct ff_str url = buffer_text(&shard->shards->url);
  enum ff_rc rc = engine_open_store(e, url, error);
  if (rc == FF_OK) rc = migrate_add_parts(e, &(bool){false}, error);
  if (rc == FF_OK) rc = engine_open_sessions(e, url, error);
  if (rc == FF_OK) rc = migrate_raise_to_oldest(e, &(bool){false}, error);
  if (rc == FF_OK) rc = engine_check_deployment(e, error);
  if (rc == FF_OK) rc = membership_join(e, is_starting, error);
  /* An injected clock doesn't advance automatically, so a held timer would never fire. */
  if (rc == FF_OK && !e->store->time.given) e->config.relayed_through = shard->relayed_through;
  if (rc == FF_OK) return e;
  engine_close(e);
  return NULL;
}

static void *run_opener(void *user) {
  struct shard *shard = user;
  shard->opener.engine = boot_shard(shard, true, &shard->opener.error);
  shard->opener.is_done = true;
  park_wake(&shard->shards->opener_finished, 1);
  return NULL;
}

/* Returns the opener's result, or boots the shard on this thread if it has no opener. */
static struct engine *finish_boot(struct shard *shard, bool is_starting, struct ff_error *error) {
  if (!shard->opener.has_thread) return boot_shard(shard, is_starting, error);
  pthread_join(shard->opener.thread, NULL);
  shard->opener.has_thread = false;
  *error = shard->opener.error;
  return shard->opener.engine;
}

static bool is_booting(const struct shard *shard) {
  return shard->opener.has_thread && !shard->opener.is_done;
}

/* The grace period begins when one shard is open, and grows with the time that this took. It is
 * counted in ticks, so that a pause of this process doesn't use it up. */
static void boot_concurrently(struct shards *shards) {
  int64_t grace_ms = GRACE_SILENCES * shards->home->health.silent_ms;
  for (struct shard *shard = shards->members; shard < shards->home; shard++)
    shard->opener.has_thread = thread_start(&shard->opener.thread, NULL, run_opener, shard) == 0;
  while (grace_ms > 0) {
    bool is_any_booting = false, is_any_open = false;
    for (const struct shard *shard = shards->members; shard < shards->home; shard++) {
      is_any_booting |= is_booting(shard);
      is_any_open |= shard->opener.is_done && shard->opener.engine;
    }
    if (!is_any_booting) return;
    (void)park_wait(&shards->opener_finished, (int64_t)GRACE_TICK_MS * 1000);
    grace_ms += is_any_open ? -GRACE_TICK_MS : GRACE_SLOWDOWN * GRACE_TICK_MS;
  }
}

enum ff_rc shard_open_late(struct shard *shard, struct ff_error *error) {
  struct engine *e = finish_boot(shard, false, error);
  if (!e || engine_start(e, error) != FF_OK) {
    engine_close(e);
    return error->rc;
  }
  shard->engine = e;
  view_add_member(shard);
  shard->is_open = true;
  if (shard->shards->home->engine->due->scanners_started) member_start_scanners(shard->engine);
  return FF_OK;
}

static bool can_start_without_shard(const struct ff_error *error) {
  return error->rc == FF_TRANSPORT || membership_is_lost(error);
}

/* Home's format stands for the whole store, so a migration needs every shard. */
static enum ff_rc open_shards(struct shards *shards, bool is_migrating, struct ff_error *error) {
  struct engine *home = shards->home->engine;
  uint32_t failures = 0;
  TRY(membership_load(shards, error));
  if (home->is_remote && shards->has_membership && !is_migrating) boot_concurrently(shards);
  for (struct shard *shard = shards->members; shard < shards->home; shard++) {
    struct ff_error why;
    if (is_booting(shard)) {
      shard->opener.is_awaited = true;
      shard_note_slow_open(shard);
      failures++;
      continue;
    }
    struct engine *e = finish_boot(shard, true, &why);
    if (e) {
      shard->engine = e;
      shard->is_open = true;
      continue;
    }
    if (++failures == shards->count || is_migrating || !can_start_without_shard(&why)) {
      if (error) *error = why;
      return why.rc;
    }
    shard_note_failed_open(shard, &why);
  }
  return failures ? FF_OK : membership_join(home, true, error);
}

/* After a failure of the store, the probe repeats the copy before the shard gets any claims. */
static enum ff_rc copy_first_definitions(struct shard *shard, struct ff_error *error) {
  struct ff_error why;
  if (!shard->is_open || !shard->engine->is_writable) return FF_OK;
  if (shard_copy_definitions(shard, &why) == FF_OK) return FF_OK;
  if (why.rc == FF_TRANSPORT) shard_note_failed_open(shard, &why);
  else if (error) *error = why;
  return why.rc == FF_TRANSPORT ? FF_OK : why.rc;
}

enum ff_rc shards_start_members(struct shards *shards, struct ff_error *error) {
  struct engine *home = shards->home->engine;
  bool is_migrating;
  TRY(migrate_is_pending(home, &is_migrating, error));
  TRY(open_shards(shards, is_migrating, error));
  TRY(migrate_finish(home, is_migrating, error));
  for (uint32_t i = 0; i < shards->count; i++)
    TRY(copy_first_definitions(&shards->members[i], error));
  for (uint32_t i = 0; i <= shards->count; i++)
    if (shards->members[i].is_open) TRY(engine_start(shards->members[i].engine, error));
  TRY(view_open(shards, error));
  for (uint32_t i = 0; i <= shards->count; i++) TRY(shard_start_duties(&shards->members[i], error));
  raise_start(home);
  return FF_OK;
}

void shard_stop_opener(struct shard *shard) {
  struct ff_error ignored;
  if (shard->opener.has_thread) engine_close(finish_boot(shard, false, &ignored));
  shard->opener.is_awaited = false;
}
