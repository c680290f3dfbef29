/*
 * A cover is an index range whose records are all in the SQLite store's memory. It starts at the beginning of a prefix.
 * Only the writer session uses covers.
 */
#ifndef STORE_SQLITE_COVER_H
#define STORE_SQLITE_COVER_H

#include "store/memory/impl.h"

/* A queue has no entries before its row exists. Imports are an exception, but their store serves no claims. */
static inline bool sqlite_index_is_of_queue(enum index_id index) {
  return index == INDEX_execution_queued || index == INDEX_queue_inside;
}

struct sqlite_cover {
  struct sqlite_cover *beside;        /* the next cover in the same bucket */
  struct sqlite_cover *newer, *older; /* by their last use */
  enum index_id index;
  bool whole;                /* to the end of the prefix */
  struct buffer prefix, end; /* encoded keys; `end` is that of the last covered record */
  struct arena arena;
  const void *last; /* that record, NULL = none yet */
};

struct sqlite_cover_pool {
  struct sqlite_cover *newest, *oldest;
  uint32_t count, most;
};

#define SQLITE_COVER_BUCKETS 1024
struct sqlite_covers {
  struct sqlite_cover *buckets[SQLITE_COVER_BUCKETS];
  uint32_t counts[INDEX_COUNT];
  bool has_whole_index[INDEX_COUNT]; /* every range of the index is in memory */
  uint32_t fetches_until_probe;      /* see probe_indexes in fetch.c */
  /* The ranges of one owner or queue are read by the thousand, once each. They have their own pool, so that they don't
   * evict the ranges that every claim and every scan for due work starts with. */
  struct sqlite_cover_pool common, owned;
};

void sqlite_covers_init(struct sqlite_covers *);
void sqlite_covers_clear(struct sqlite_covers *);
/* Finds or creates the cover for the prefix of `from`. */
struct sqlite_cover *sqlite_cover_of(struct sqlite_covers *, enum index_id index, const void *from);
bool sqlite_cover_holds(const struct sqlite_cover *c, const uint8_t *key, size_t len);
/* Extends the cover by records that were loaded from the tables. */
void sqlite_cover_extend(struct sqlite_cover *c, const struct record_scan *learnt);
/* Drops the covers that contain a row which is being evicted from memory. */
void sqlite_covers_lose(struct sqlite_covers *, const struct memory_data *,
                        const struct memory_row *);

#endif
