/*
 * The steps of a migration, in order: see migrate.h.
 */
#include "engine/migrate/migrate.h"

#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/owner.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/migrate/raise.h"
#include "store/calls.h"
#include "store/format.h"

static const struct setting rows_converted = {
    .name = {ROWS_CONVERTED_SETTING, sizeof ROWS_CONVERTED_SETTING - 1}};

enum ff_rc migrate_add_parts(struct engine *e, bool *applied, struct ff_error *error) {
  return store_migrate(e->store, applied, error);
}

enum ff_rc migrate_raise_to_oldest(struct engine *e, bool *applied, struct ff_error *error) {
  int raised = e->store->traits.raised_format;
  if (!store_needs_migration(e->store)) return FF_OK;
  if (e->is_writable) {
    engine_log(e, FF_LOG_INFO,
               "migrating the store from format %d to %d; engines of " RECORD_OLDEST_RELEASE
               " keep working, and this one starts when the indexes are built",
               raised, RECORD_OLDEST);
    TRY(store_raise(e->store, RECORD_OLDEST, applied, error));
  }
  return store_needs_migration(e->store) ? store_migration_error("", raised, error) : FF_OK;
}

/* ---- the steps that need every member ---- */

/* The raise drops them too, but it may have been killed just before. */
static enum ff_rc drop_retired_indexes(struct engine *home, struct ff_error *error) {
  return raise_members(home, RECORD_OLDEST, &(bool){false}, error);
}

/* Another engine may have written the setting first, which is just as good. */
static enum ff_rc record_conversion(struct engine *home, struct ff_error *error) {
  struct setting row = {.head.version = 1, .name = rows_converted.name, .value = TEXT_LIT("1")};
  struct record_write write = {
      .kind = RECORD_INSERT, .record_kind = RECORD_KIND_setting, .record = &row};
  struct store_group group = {
      .changes.writes = &write, .changes.write_count = 1, .changes.valid_until = INT64_MAX};
  struct store_session *writer = executor_of(home)->slots.batches[0].writer;
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &row};
  struct arena arena;
  int64_t now;
  arena_init(&arena);
  enum ff_rc rc = store_fetch(writer, &arena, &get, 1, NULL, 0, &now, error);
  if (get.record) group.changes.write_count = 0;
  if (rc == FF_OK) rc = store_apply(writer, &group, 1, error);
  arena_fini(&arena);
  return rc;
}

static enum ff_rc begin_grace_period(struct engine *home, bool *is_active, struct ff_error *error) {
  struct check_grace_period_args check = {sizeof check};
  struct check_grace_period_result found = {0};
  struct begin_grace_period_args begin = {sizeof begin};
  struct begin_grace_period_result begun = {0};
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = read_step(home, OP_check_grace_period, &check, &found, &arena, error);
  arena_fini(&arena);
  if (rc == FF_OK && found.is_due)
    rc = run_step(home, OP_begin_grace_period, &begin, &begun, error);
  *is_active = found.is_active || begun.is_active;
  return rc;
}

/* A store that is full or has a corrupt row must still open, so that it can be repaired. */
static enum ff_rc convert_rows(struct engine *home, struct ff_error *error) {
  struct ff_error why;
  bool has_grace = false;
  enum ff_rc rc = begin_grace_period(home, &has_grace, &why);
  for (uint32_t i = 0; i <= home->config.shard_count && rc == FF_OK; i++)
    rc = migrate_convert_rows(engine_member(home, i), has_grace, &why);
  if (rc == FF_OK) rc = record_conversion(home, &why);
  if (rc == FF_OK) return FF_OK;
  if (why.code != FF_CODE_store_full && why.code != FF_CODE_corruption) {
    if (error) *error = why;
    return rc;
  }
  engine_log(home, FF_LOG_WARN,
             "cannot finish converting the rows of earlier releases: %s; fix that, then run `ff "
             "schema`",
             why.detail);
  return FF_OK;
}

static enum ff_rc raise_if_asked(struct engine *home, struct ff_error *error) {
  if (!home->options.open.upgrade) return FF_OK;
  return raise_members(home, RECORD_FORMAT, &(bool){false}, error);
}

static enum ff_rc (*const steps[])(struct engine *home, struct ff_error *) = {
    drop_retired_indexes, convert_rows, raise_if_asked};

enum ff_rc migrate_is_pending(struct engine *home, bool *is_pending, struct ff_error *error) {
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &rows_converted};
  struct arena arena;
  *is_pending = false;
  if (!home->is_writable || home->config.backend == FF_backend_memory) return FF_OK;
  if (home->options.open.keep_schema && !home->store->traits.shared) return FF_OK;
  arena_init(&arena);
  enum ff_rc rc = prefetch_get(home, &get, &arena, error);
  *is_pending = !get.record || store_needs_migration(home->store) || home->options.open.upgrade;
  arena_fini(&arena);
  return rc;
}

enum ff_rc migrate_finish(struct engine *home, bool is_pending, struct ff_error *error) {
  TRY(migrate_raise_to_oldest(home, &(bool){false}, error));
  for (size_t i = 0; is_pending && i < ARRAY_LEN(steps); i++) TRY(steps[i](home, error));
  raise_note_open(home);
  return FF_OK;
}
