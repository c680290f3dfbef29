/*
 * The scanner that delivers published events, checks new listeners and deletes expired events.
 */
#ifndef ENGINE_BACKGROUND_SCAN_EVENTS_H
#define ENGINE_BACKGROUND_SCAN_EVENTS_H

#include "op/args/publish.h"

struct engine;

struct event_scan {
  _Atomic int64_t due_at; /* store time; INT64_MAX = nothing is due */
  _Atomic int64_t newest; /* see op_config.newest_event */
  /* Topics take turns. Only the thread that runs duties uses these fields. */
  struct list_event_work_args cursor;
  int64_t review_kept_at; /* when cursor.kept returns to the oldest event */
  bool progressed, found_work; /* since the first topic last had its turn */
};

void scan_events_hint(struct engine *e, int64_t due_at);
/* The duty, which handles one page at a time. */
int64_t scan_events_left_ms(const struct engine *e, int64_t now);
bool scan_events_page(struct engine *e, int64_t now);

#endif
