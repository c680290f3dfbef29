/*
 * The cached rows that belong to one cached run: its steps, unread messages and stream (recall.h).
 *
 * The set need not be complete. It answers a range only if it has as many rows as the run's own counter reports.
 * The caller provides the locking. A NULL set is empty.
 */
#ifndef STORE_RECALL_ROWS_H
#define STORE_RECALL_ROWS_H

#include "store/store.h"

#define RECALL_ROWS_MAX 160U /* of one run; more than the steps that a claim returns */

struct recall_rows;

/* All cached rows with the prefix of a scan, including those before its start and beyond its limit. */
struct recalled_range {
  const void **records;
  uint32_t count;
};

/* Sets the key of the run that owns the row. Returns false if rows of this kind are not cached. */
bool recall_rows_owner(enum record_kind, const void *row, struct execution *run);
/* Whether the run has waited, streamed or received a message. The rows of other runs are not worth caching. */
bool recall_rows_are_useful(const struct execution *);

/* Keeps a cached row that is newer. A large row is removed instead. */
void recall_rows_put(struct recall_rows **, enum record_kind, const void *record);
void recall_rows_remove(struct recall_rows *, enum record_kind, const void *key);
size_t recall_rows_bytes(const struct recall_rows *);
void recall_rows_free(struct recall_rows *);

/* These answer a request as a fetch does, with copies in the arena. They return false if too little is cached. */
bool recall_rows_get(const struct recall_rows *, const struct execution *, struct record_get *,
                     struct arena *);
bool recall_rows_scan(const struct recall_rows *, const struct execution *, struct record_scan *,
                      struct arena *, struct recalled_range *);

#endif
