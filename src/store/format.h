/*
 * Decides which engines may share a store (doc/reference/stores.md).
 *
 * A store records two numbers: its format, and the oldest format whose engines can still use it. An upgrade has two
 * phases, and neither stops the engines. The first new engine adds its tables and fields and sets `format`. Older
 * engines keep working, so the release can be rolled back. Raising `oldest` then locks them out, and enables the
 * features that they would misread (record/features.def).
 *
 * An engine serves only a store that is raised to RECORD_OLDEST or later. engine/migrate/ decides when to raise it.
 */
#ifndef STORE_FORMAT_H
#define STORE_FORMAT_H

#include "base/base.h"
#include "flowfabric/error.h"

/* Engines keep writing while a store of this format or a later one is migrated. An earlier store is locked. */
enum { FIRST_ONLINE_FORMAT = 7 };

struct store;

struct store_format {
  int64_t format; /* 0: nothing is stored yet */
  int64_t oldest; /* a store without this number accepts only its own format */
};

enum store_fit {
  STORE_FITS,  /* the store has all tables and fields of this program */
  STORE_ADDS,  /* this program must add the missing parts */
  STORE_BEYOND /* a newer program has raised the store, and this one must stop */
};

/* `same` means that the stored schema equals this program's, regardless of the numbers. */
enum store_fit store_fit(int64_t own_format, struct store_format stored, bool same);

/* The numbers of a store after this program has added its parts. A new store is raised completely. */
struct store_format store_format_after(struct store_format stored);

/* Whether every feature of this program may be used. */
bool store_is_raised(const struct store *);
/* Whether the store is raised too little for an engine to serve it. */
bool store_needs_migration(const struct store *);

/* The first of the connected engines whose format is below a given one. */
struct older_engine {
  bool is_connected;
  char version[16], address[64];
};
enum ff_rc store_find_older_engine(struct store *, int64_t format, struct older_engine *out,
                                   struct ff_error *) MUST_USE;

/* In the remaining functions, `shown` is the store's name in the message. */

/* Fails if the store is below RECORD_OLDEST, and a migration could lock out a connected engine. A program that only
 * copies the store (`is_visitor`) doesn't start a migration that locks it. */
enum ff_rc store_check_may_migrate(struct store *, const char *shown, struct store_format stored,
                                   bool is_visitor, struct ff_error *) MUST_USE;
/* Fails if a restore or a failover has undone the migration of a store that is open. */
enum ff_rc store_check_still_migrated(const struct store *, const char *shown, int64_t raised,
                                      struct ff_error *) MUST_USE;

/* The error for a program that may not migrate a store which is raised only to `raised`. */
enum ff_rc store_migration_error(const char *shown, int64_t raised, struct ff_error *);
/* The error for a program that can't use the store as it is. */
enum ff_rc store_fit_error(enum store_fit, const char *shown, struct store_format stored,
                           struct ff_error *);

#endif
