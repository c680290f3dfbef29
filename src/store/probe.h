/*
 * Probes: ask whether rows have changed or ranges have entries, without loading the records.
 *
 * An engine polls a network store with them. The results of one call need not be one snapshot.
 */
#ifndef STORE_PROBE_H
#define STORE_PROBE_H

#include "store/store.h"

#define PROBE_NOTHING INT64_MAX /* the row is absent, or the range is empty */

struct store_probe {
  bool is_range;
  enum record_kind kind; /* of a row; not an event */
  enum index_id index;   /* of a range */
  const void *key;       /* a record with the row's key or the range's prefix */
  /* Of a range that is ordered by time: if `until` isn't 0, the store may ignore entries outside these times. All
   * probes of one index must have the same times. */
  int64_t from, until;
  /* Out: a row's version, or the time of a range's first entry (0 unless it is ordered by time). */
  int64_t value;
};

/* The time by which the index orders a range, or NULL. */
static inline const struct field *probe_time_field(enum index_id index) {
  const struct field *first = index_infos[index].parts[index_infos[index].prefix_count].field;
  return first->type == FIELD_I64 ? first : NULL;
}

/* The value that a probe returns for as long as this loaded row is unchanged. */
static inline int64_t probe_value_of(const struct record_get *get) {
  const struct record_head *head = get->record;
  if (get->unreadable) return 0;
  return head ? (int64_t)head->version : PROBE_NOTHING;
}

/* Takes one round trip on a reader session. */
enum ff_rc store_probe(struct store_session *, struct store_probe *, uint32_t count,
                       struct ff_error *) MUST_USE;

#endif
