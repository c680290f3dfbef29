/*
 * Which programs may work on one store at the same time (doc/reference/stores.md).
 *
 * A store records two numbers: its format, and the oldest format whose programs can still use it. This file derives
 * compatibility from them, for every kind of store.
 *
 * An upgrade has two phases, and neither stops the engines. The first new engine adds its tables and fields and sets
 * `format`. Older engines keep working, so the release can be rolled back. `ff schema upgrade` then raises `oldest` to
 * `format`, which locks older engines out and enables the features that they would misread (record/features.def).
 */
#ifndef STORE_FORMAT_H
#define STORE_FORMAT_H

#include "base/base.h"
#include "flowfabric/error.h"

struct store_format {
  int64_t format; /* 0: nothing is stored yet */
  int64_t oldest; /* a store without this number accepts only its own format */
};

enum store_fit {
  STORE_FITS,  /* this program can use the store unchanged */
  STORE_ADDS,  /* this program adds the missing parts, and older programs keep working */
  STORE_WAITS, /* older programs would have to stop, so it needs `ff schema upgrade` */
  STORE_BEYOND /* a newer program has upgraded the store, and this one must stop */
};

/* `same` means that the stored schema equals this program's, regardless of the numbers. */
enum store_fit store_fit(struct store_format own, struct store_format stored, bool same);

/* The numbers of a store after this program has changed its schema. A store that no older engine could be using, such
 * as a new one, is always raised. */
struct store_format store_format_after(struct store_format own, struct store_format stored);

/* Whether a store that STORE_WAITS can be upgraded without being asked, because no engine that would have to stop is
 * connected. Engines have announced their format since format 5, so older stores always wait. */
struct store;
bool store_can_upgrade_unasked(struct store *, struct store_format own, struct store_format stored);

/* Whether every feature of this program may be used. */
bool store_is_raised(const struct store *);
/* The oldest format among the connected engines and this program. */
enum ff_rc store_oldest_engine(struct store *, int64_t *format, struct ff_error *) MUST_USE;

/* The error for a program that can't use the store now. `shown` is the store's name in the message. */
enum ff_rc store_fit_error(enum store_fit fit, const char *shown, struct store_format own,
                           struct store_format stored, struct ff_error *e);

#endif
