/*
 * Compares the formats of a program and a store: see format.h.
 */
#include "store/format.h"

#include "base/error.h"
#include "store/store.h"

#include <stdio.h>

enum { FIRST_ANNOUNCED_FORMAT = 5 }; /* earlier engines don't report their format */

enum store_fit store_fit(int64_t own_format, struct store_format stored, bool same) {
  if (stored.format > own_format) return stored.oldest <= own_format ? STORE_FITS : STORE_BEYOND;
  return same && stored.format ? STORE_FITS : STORE_ADDS;
}

struct store_format store_format_after(struct store_format stored) {
  int64_t oldest = stored.oldest > FIRST_ONLINE_FORMAT ? stored.oldest : FIRST_ONLINE_FORMAT;
  if (stored.format < FIRST_ONLINE_FORMAT) oldest = stored.format ? RECORD_OLDEST : RECORD_FORMAT;
  return (struct store_format){RECORD_FORMAT, oldest};
}

bool store_is_raised(const struct store *store) {
  int raised = store->traits.raised_format;
  return !raised || raised >= RECORD_FORMAT;
}

bool store_needs_migration(const struct store *store) {
  int raised = store->traits.raised_format;
  return raised && raised < RECORD_OLDEST;
}

struct engine_search {
  int64_t format;
  struct older_engine *found;
};

/* A program without a format is an application's transaction that has called the SQL function `submit`, or an engine
 * before FIRST_ANNOUNCED_FORMAT, whose store is never migrated unasked. */
static void note_older_engine(void *user, const struct ff_program *program) {
  const struct engine_search *search = user;
  struct older_engine *found = search->found;
  if (!program->format || program->format >= search->format || found->is_connected) return;
  found->is_connected = true;
  snprintf(found->version, sizeof found->version, "%s", program->version);
  snprintf(found->address, sizeof found->address, "%s", program->address);
}

enum ff_rc store_find_older_engine(struct store *store, int64_t format, struct older_engine *out,
                                   struct ff_error *e) {
  *out = (struct older_engine){.is_connected = false};
  return store->vtable->programs(store, note_older_engine, &(struct engine_search){format, out}, e);
}

static enum ff_rc report_migration(const char *shown, int64_t raised, const char *remedy,
                                   struct ff_error *e) {
  enum ff_rc rc = error_set(e, FF_CODE_unavailable,
                            "%.60s%sthe store needs a schema upgrade (format %lld to %d); %s",
                            shown, *shown ? ": " : "", (long long)raised, RECORD_OLDEST, remedy);
  error_context(e, "waits_for", "schema");
  error_context(e, "stored", "%lld", (long long)raised);
  error_context(e, "known", "%d", RECORD_FORMAT);
  return rc;
}

enum ff_rc store_migration_error(const char *shown, int64_t raised, struct ff_error *e) {
  const char *remedy = raised < FIRST_ANNOUNCED_FORMAT
                           ? "stop all older servers, then run `ff schema upgrade`"
                           : "stop all engines older than " RECORD_OLDEST_RELEASE
                             ", then start a server of this version or run `ff schema`";
  return report_migration(shown, raised, remedy, e);
}

enum ff_rc store_check_may_migrate(struct store *store, const char *shown,
                                   struct store_format stored, bool is_visitor,
                                   struct ff_error *e) {
  struct older_engine older;
  struct ff_error why;
  char remedy[200];
  if (!stored.format || stored.oldest >= RECORD_OLDEST) return FF_OK;
  if (stored.format < (is_visitor ? FIRST_ONLINE_FORMAT : FIRST_ANNOUNCED_FORMAT))
    return store_migration_error(shown, stored.format, e);
  enum ff_rc rc = store_find_older_engine(store, RECORD_OLDEST, &older, &why);
  if (rc == FF_TRANSPORT && e) *e = why;
  if (rc == FF_TRANSPORT) return rc;
  if (rc != FF_OK)
    return report_migration(
        shown, stored.oldest,
        "its engines can't be listed, so run `ff schema upgrade` with " RECORD_OLDEST_RELEASE
        ", or stop them all and run it with this version",
        e);
  if (!older.is_connected) return FF_OK;
  snprintf(remedy, sizeof remedy,
           "stop version %s at %.39s and all engines before " RECORD_OLDEST_RELEASE
           " (see `ff schema status`), then run `ff schema`",
           older.version[0] ? older.version : "unknown",
           older.address[0] ? older.address : "localhost");
  return report_migration(shown, stored.oldest, remedy, e);
}

enum ff_rc store_check_still_migrated(const struct store *store, const char *shown, int64_t raised,
                                      struct ff_error *e) {
  bool was_migrated = store->traits.schema_generation && !store_needs_migration(store);
  return was_migrated && raised < RECORD_OLDEST ? store_migration_error(shown, raised, e) : FF_OK;
}

enum ff_rc store_fit_error(enum store_fit fit, const char *shown, struct store_format stored,
                           struct ff_error *e) {
  enum ff_rc rc;
  if (fit == STORE_BEYOND) {
    rc = error_set(e, FF_CODE_schema_too_new,
                   "%s: a newer version upgraded the store to format %lld, and this version "
                   "supports formats up to %d; upgrade FlowFabric",
                   shown, (long long)stored.format, RECORD_FORMAT);
  } else if (!stored.format) {
    rc = error_set(e, FF_CODE_unavailable,
                   "%s: the store has not been created yet; start a server on it or run `ff "
                   "schema`",
                   shown);
  } else if (stored.oldest < RECORD_OLDEST) {
    return store_migration_error(
        shown, stored.format < FIRST_ONLINE_FORMAT ? stored.format : stored.oldest, e);
  } else {
    rc = error_set(e, FF_CODE_unavailable,
                   "%s: the store has format %lld, but this version reads format %d; start a "
                   "server of this version or run `ff schema` to upgrade it (older servers keep "
                   "working)",
                   shown, (long long)stored.format, RECORD_FORMAT);
  }
  error_context(e, "stored", "%lld", (long long)stored.format);
  error_context(e, "known", "%d", RECORD_FORMAT);
  return rc;
}
