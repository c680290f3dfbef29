/*
 * Paces the delivery of published events: see scan_events.h.
 */
#include "engine/background/scan_events.h"

#include "engine/common/clock.h"
#include "engine/composite/event_delivery.h"
#include "engine/executor/state.h"

enum {
  STALLED_PAUSE_MS = 1000,
  FAN_OUT_PAUSE_FACTOR = 2, /* a large delivery leaves two thirds of the time to other calls */
  FAN_OUT_PAUSE_MAX_MS = 100,
  REVIEW_KEPT_MS = 86400000
};

struct event_scan {
  struct list_event_work_args cursor;
  int64_t review_kept_at;      /* when cursor.kept returns to the oldest event */
  bool progressed, found_work; /* since the first topic last had its turn */
};

const struct module event_scan_module = {.state_size = sizeof(struct event_scan)};

int64_t scan_events_left_ms(const struct engine *e, int64_t now) {
  int64_t due_at = atomic_load(&e->due->next_event);
  return due_at == INT64_MAX ? INT64_MAX : due_at - now;
}

/* An injected clock doesn't advance automatically, so a pause would never end. */
static int64_t next_page_at(struct engine *e, struct event_page page, int64_t began_at) {
  if (!page.fans_out || e->clock || e->store->time.given) return began_at;
  int64_t now = store_now(e);
  int64_t pause_ms = (now - began_at + 1) * FAN_OUT_PAUSE_FACTOR;
  return now + (pause_ms < FAN_OUT_PAUSE_MAX_MS ? pause_ms : FAN_OUT_PAUSE_MAX_MS);
}

bool scan_events_page(struct engine *e, int64_t now) {
  struct event_scan *scan = modules_of(e)->event_scan;
  /* Reset before the read, so that the hint of a concurrent commit isn't lost. */
  atomic_store(&e->due->next_event, INT64_MAX);
  if (uuid_is_nil(scan->cursor.after_topic)) scan->progressed = scan->found_work = false;
  if (!scan->cursor.kept.position || scan->review_kept_at <= now) {
    scan->cursor.kept = (struct kept_events){0};
    scan->review_kept_at = now + REVIEW_KEPT_MS;
  }
  struct event_page page = event_delivery_page(e, &scan->cursor, now);
  if (scan->cursor.kept.position) scan_events_hint(e, scan->review_kept_at);
  scan->progressed |= page.progressed > 0;
  scan->found_work |= page.listed || page.errors;
  bool continues = scan->progressed || !uuid_is_nil(scan->cursor.after_topic);
  if (continues) scan_events_hint(e, next_page_at(e, page, now));
  else if (scan->found_work) scan_events_hint(e, now + STALLED_PAUSE_MS);
  return continues;
}

bool scan_events_has_passed(const struct engine *e, int64_t position) {
  return position <= modules_of(e)->event_scan->cursor.kept.position;
}
