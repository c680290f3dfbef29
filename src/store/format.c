/*
 * Compares the formats of a program and a store: see format.h.
 */
#include "store/format.h"

#include "base/error.h"
#include "store/store.h"

enum { FIRST_ANNOUNCED_FORMAT = 5 };

enum store_fit store_fit(struct store_format own, struct store_format stored, bool same) {
  if (stored.format > own.format) return stored.oldest <= own.format ? STORE_FITS : STORE_BEYOND;
  if (same && stored.format) return STORE_FITS;
  if (!stored.format || stored.format >= own.oldest) return STORE_ADDS;
  return STORE_WAITS;
}

struct store_format store_format_after(struct store_format own, struct store_format stored) {
  if (stored.format < own.oldest) return (struct store_format){own.format, own.format};
  return (struct store_format){own.format, stored.oldest > own.oldest ? stored.oldest : own.oldest};
}

static void note_oldest(void *user, const struct ff_program *program) {
  int64_t *oldest = user;
  if (program->format < *oldest) *oldest = program->format;
}

enum ff_rc store_oldest_engine(struct store *store, int64_t *format, struct ff_error *e) {
  *format = RECORD_FORMAT;
  return store->vtable->programs(store, note_oldest, format, e);
}

bool store_is_raised(const struct store *store) {
  int raised = store->traits.raised_format;
  return !raised || raised >= RECORD_FORMAT;
}

bool store_can_upgrade_unasked(struct store *store, struct store_format own,
                               struct store_format stored) {
  int64_t oldest;
  struct ff_error ignored;
  if (stored.format < FIRST_ANNOUNCED_FORMAT) return false;
  if (store_oldest_engine(store, &oldest, &ignored) != FF_OK) return false;
  return oldest >= own.oldest;
}

enum ff_rc store_fit_error(enum store_fit fit, const char *shown, struct store_format own,
                           struct store_format stored, struct ff_error *e) {
  enum ff_rc rc;
  if (fit == STORE_BEYOND) {
    rc = error_set(e, FF_CODE_schema_too_new,
                   "%s: a newer version upgraded the store to format %lld, and this version "
                   "supports formats up to %lld; upgrade FlowFabric",
                   shown, (long long)stored.format, (long long)own.format);
  } else if (!stored.format) {
    rc = error_set(e, FF_CODE_unavailable,
                   "%s: the store has not been created yet; start a server on it or run `ff "
                   "schema`",
                   shown);
  } else if (fit == STORE_WAITS) {
    rc = error_set(e, FF_CODE_unavailable,
                   "%s: the store needs a schema upgrade (format %lld to %lld); stop all older "
                   "servers, then run `ff schema upgrade`",
                   shown, (long long)stored.format, (long long)own.format);
    error_context(e, "waits_for", "schema");
  } else {
    rc = error_set(e, FF_CODE_unavailable,
                   "%s: the store has format %lld, but this version reads format %lld; start a "
                   "server of this version or run `ff schema` to upgrade it (older servers keep "
                   "working)",
                   shown, (long long)stored.format, (long long)own.format);
  }
  error_context(e, "stored", "%lld", (long long)stored.format);
  error_context(e, "known", "%lld", (long long)own.format);
  return rc;
}
