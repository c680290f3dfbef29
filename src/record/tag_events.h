/*
 * Lets a store save the events of several tags in one row.
 *
 * A new run has one event for each tag. Those events differ only in their ID and their tag, and each has all tags in
 * the field `tags`. A store can therefore save just the last event, with the number of earlier ones. Every event still
 * uses up an ID, so cursors and IDs are the same as with separate rows.
 *
 * Scans and read_log expand such rows. A get finds only the last event, and trim_log counts rows.
 */
#ifndef RECORD_TAG_EVENTS_H
#define RECORD_TAG_EVENTS_H

#include "record/record.h"

enum {
  TAG_EVENTS_EARLIER_MAX = 3, /* PostgreSQL needs an index for each (store/postgres/tag_events.c) */
  TAG_EVENT_OMITTED = -1
};

/* Returns, for each event, the number of earlier events that its row stands for, or TAG_EVENT_OMITTED.
 * Returns NULL if every event needs its own row. */
const int16_t *tag_events_plan(const struct event *const *events, uint32_t count, struct arena *);

struct event_row {
  const struct event *events[TAG_EVENTS_EARLIER_MAX + 1];
  uint32_t count;
};
/* Lists the events of a loaded row whose IDs are above `after`. The row's head.store_row holds the number of earlier
 * events. Returns false if the row is corrupt. */
bool tag_events_expand(const struct event *row, uint64_t after, struct arena *,
                       struct event_row *out) MUST_USE;

#endif
