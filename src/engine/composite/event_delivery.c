/*
 * Handles pages of event work: see event_delivery.h.
 */
#include "engine/composite/event_delivery.h"

#include "engine/common/counts.h"
#include "engine/common/due.h"
#include "engine/common/log.h"
#include "engine/composite/composite.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/unreadable.h"

enum { RECEIVERS_PER_COMMIT = 100, RECEIVERS_PER_ITEM_MIN = 4, PAGES_ON_DEMAND_MAX = 1000 };

static void report_failure(struct engine *e, const struct ff_error *error,
                           struct event_page *page) {
  if (page->errors++) return;
  if (error->code != FF_CODE_corruption || unreadable_first(e, error, 0))
    scan_log_failure(e, SCANNER_EVENTS, error);
}

/* Applies the operation to all items in one commit. */
static void apply_work(struct engine *e, enum op_id op, struct event_work work,
                       struct event_page *page) {
  if (!work.count) return;
  struct call call = {.op = OP_run_scanner};
  struct ff_error error;
  uint32_t limit = RECEIVERS_PER_COMMIT / work.count;
  if (limit < RECEIVERS_PER_ITEM_MIN) limit = RECEIVERS_PER_ITEM_MIN;
  arena_init(&call.arena);
  call_reserve(&call, work.count);
  for (uint32_t i = 0; i < work.count; i++) {
    struct event_work_item item = {work.items[i], limit};
    call_request(e, &call, op, arena_copy(&call.arena, &item, sizeof item));
  }
  enum ff_rc rc = internal_run(e, &call, &error);
  if (rc != FF_OK) report_failure(e, &error, page);
  for (uint32_t i = 0; i < work.count && rc == FF_OK; i++) {
    const struct request *r = &call.requests[i];
    if (r->rc != FF_OK) report_failure(e, &r->error, page);
    else page->progressed += r->wrote;
  }
  page->listed += work.count;
  arena_fini(&call.arena);
}

static void deliver_events(struct engine *e, struct event_work deliveries,
                           struct event_page *page) {
  struct ff_error error;
  bool starts_runs = false;
  page->fans_out = deliveries.count > 0;
  for (uint32_t i = 0; i < deliveries.count; i++) {
    const struct event_delivery *d = deliveries.items[i];
    starts_runs |= d->starts.len > 0;
    page->fans_out &= !uuid_is_nil(d->after_id);
  }
  if (starts_runs && lane_assure(e, TEXT_LIT("default"), (struct ff_str){0}, &error) != FF_OK)
    report_failure(e, &error, page);
  else apply_work(e, OP_deliver_event, deliveries, page);
}

struct event_page event_delivery_page(struct engine *e, struct list_event_work_args *cursor,
                                      int64_t now) {
  int64_t began_us = clock_monotonic_us();
  struct list_event_work_result work;
  struct event_page page = {0};
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  if (read_step(e, OP_list_event_work, cursor, &work, &arena, &error) == FF_OK) {
    deliver_events(e, work.deliveries, &page);
    apply_work(e, OP_check_listener, work.listeners, &page);
    apply_work(e, OP_purge_event, work.expired, &page);
    scan_events_hint(e, work.next_due_at);
    page.progressed += !uuid_equal(work.kept.event.uuid, cursor->kept.event.uuid);
    *cursor = (struct list_event_work_args){work.last_topic, work.kept};
  } else {
    report_failure(e, &error, &page);
    cursor->after_topic = (struct uuid){{0}};
  }
  arena_fini(&arena);
  count_cycle(e, SCANNER_EVENTS, now, began_us);
  count_scanned(e, SCANNER_EVENTS, page.progressed, page.errors);
  return page;
}

uint32_t scan_events(struct engine *e, int64_t now, uint32_t *errors) {
  struct list_event_work_args cursor = {0};
  uint32_t progressed = 0;
  uint32_t before_turn = 0;
  for (int i = 0; i < PAGES_ON_DEMAND_MAX; i++) {
    struct event_page page = event_delivery_page(e, &cursor, now);
    progressed += page.progressed;
    *errors += page.errors;
    if (!uuid_is_nil(cursor.after_topic)) continue;
    if (progressed == before_turn) break;
    before_turn = progressed;
  }
  return progressed;
}
