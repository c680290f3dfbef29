/*
 * Adds the events of a stored row (record/tag_events.h) to the result of a scan or to a page of the log.
 */
#ifndef STORE_EVENT_ROWS_H
#define STORE_EVENT_ROWS_H

#include "record/tag_events.h"
#include "store/log_cursor.h"
#include "store/store.h"

static inline enum ff_rc event_row_corrupt(const struct event *row, struct ff_error *e) {
  return store_corrupt(RECORD_KIND_event, row, "tags", "an earlier tag is missing", e);
}

/* Sets *truncated if the scan's limit falls inside the row. */
static inline enum ff_rc event_row_add_to_scan(const struct event *row, struct record_scan *scan,
                                               struct arena *arena, bool *truncated,
                                               struct ff_error *e) {
  const struct event *from = scan->from;
  struct event_row expanded;
  if (!tag_events_expand(row, scan->after ? from->event_id : 0, arena, &expanded)) {
    struct ff_error why;
    (void)event_row_corrupt(row, &why);
    return store_scan_step_over(scan, &why, arena, e);
  }
  *truncated = expanded.count > scan->limit - scan->count;
  for (uint32_t i = 0; i < expanded.count && scan->count < scan->limit; i++)
    store_scan_push(scan, expanded.events[i], arena);
  return FF_OK;
}

static inline void event_rows_begin_page(struct log_read *page, size_t rows) {
  page->events =
      ARENA_ARRAY(page->arena, const struct event *, rows * (TAG_EVENTS_EARLIER_MAX + 1) + 1);
}

/* Leaves out the events above `horizon` and beyond the page's limit. */
static inline enum ff_rc event_row_add_to_page(const struct event *row, uint64_t horizon,
                                               struct log_read *page, struct ff_error *e) {
  struct event_row expanded;
  if (!tag_events_expand(row, page->after, page->arena, &expanded))
    return event_row_corrupt(row, e);
  for (uint32_t i = 0; i < expanded.count && page->count < page->limit; i++) {
    if (expanded.events[i]->event_id > horizon) break;
    page->events[page->count++] = expanded.events[i];
    page->after = expanded.events[i]->event_id;
  }
  return FF_OK;
}

#endif
