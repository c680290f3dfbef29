/*
 * How an engine writes while other engines compete for the same runs or limits.
 *
 * An engine that is alone commits fastest with plain transactions (alone.c). After it loses a race, it reserves the
 * runs that it claims and merges its changes to the admission tree (contention.lua), until the contention stops.
 * An engine that is far from the server always merges, because a claim of limited runs then needs fewer round trips.
 */
#ifndef STORE_VALKEY_CONTENTION_H
#define STORE_VALKEY_CONTENTION_H

#include "store/valkey/session.h"

/* Whether the scan is answered by a function of contention.lua. */
bool valkey_scan_contends(const struct valkey_session *, const struct record_scan *);
/* Appends that function's call to the request. `limit` includes replacements for unreadable rows. */
void valkey_contention_ask(struct valkey_session *, const struct record_scan *, uint32_t limit);
struct valkey_range_reader {
  void *user;
  struct arena *arena;
  enum ff_rc (*read)(void *user, struct record_scan *, uint32_t limit,
                     const struct valkey_reply *rows, struct ff_error *);
};
enum ff_rc valkey_contention_read(struct valkey_session *, struct record_scan *, uint32_t limit,
                                  const struct valkey_reply *, const struct valkey_range_reader *,
                                  struct ff_error *) MUST_USE;

/* False if a value is too large for Lua's numbers. The store then stops merging, and the batch must run again. */
bool valkey_merges_fit(struct valkey_store *, const struct record_changes *);
/* Appends the arguments that apply_merged takes after those of apply. */
void valkey_merges_put(struct valkey_session *, const struct record_changes *);
void valkey_merges_read(struct valkey_session *, struct store_group *, const struct valkey_reply *);
/* Records how long a fetch of so many rows took, to detect a distant server. */
void valkey_note_fetch_time(struct valkey_store *, uint32_t rows, int64_t took_us);
/* Releases any remaining reservations, and decides how the next batch writes. */
void valkey_contention_end_batch(struct valkey_session *, const struct store_group *);

#endif
