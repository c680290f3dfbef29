/*
 * The reads of the event scanner: list_event_work and find_undelivered.
 */
#include "op/publish/event.h"

/* ---- list_event_work ---- */

enum { LISTENERS_EXPECTED = 4 }; /* the due ones, and the next */

static struct event_delivery deliveries_start(const struct op_config *config,
                                              struct uuid after_topic) {
  return (struct event_delivery){.partition = event_topic_key(config, after_topic).partition,
                                 .topic = after_topic,
                                 .position = INT64_MAX};
}

static struct published_event expiry_start(struct kept_events kept) {
  return (struct published_event){
      .position = kept.position, .partition = kept.event.partition, .id = kept.event.uuid};
}

static void declare_work(struct declare *d, const void *args, const void *prep) {
  const struct list_event_work_args *a = args;
  struct event_delivery delivery = deliveries_start(declare_config(d), a->after_topic);
  struct published_event event = expiry_start(a->kept);
  (void)prep;
  declare_scan(d, INDEX_walk_event_delivery, &delivery, !uuid_is_nil(a->after_topic),
               EVENT_WORK_PAGE);
  declare_scan(d, INDEX_listener_due, &(struct event_listener){0}, false, LISTENERS_EXPECTED);
  declare_scan(d, INDEX_published_by_position, &event, event.position != 0, 1);
}

static enum ff_rc list_deliveries(struct tx *tx, struct uuid after_topic,
                                  struct list_event_work_result *r) {
  struct event_delivery from = deliveries_start(tx_config(tx), after_topic);
  struct uuid busy_topic = {{0}};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_walk_event_delivery, &from, !uuid_is_nil(after_topic), EVENT_WORK_PAGE,
                   &scan));
  for (uint32_t seen = 1; seen <= EVENT_WORK_PAGE; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct event_delivery *d = record;
    if (!d) break;
    if (seen == EVENT_WORK_PAGE) r->last_topic = d->topic;
    /* Events that wait for one with many receivers would only take from its part of the commit. */
    if (uuid_equal(d->topic, busy_topic)) continue;
    if (!uuid_is_nil(d->after_id)) busy_topic = d->topic;
    r->deliveries.items[r->deliveries.count++] = d;
  }
  return FF_OK;
}

static int64_t listener_due_at(const void *record) {
  return ((const struct event_listener *)record)->check_at;
}

static int64_t event_due_at(const void *record) {
  return event_expires_at(((const struct published_event *)record)->position);
}

static enum ff_rc list_due(struct tx_scan *scan, int64_t (*due_at)(const void *),
                           struct event_work *out, int64_t *next_due_at) {
  while (out->count < EVENT_WORK_PAGE) {
    const void *record = NULL;
    TRY(tx_scan_next(scan, &record));
    if (!record) break;
    if (due_at(record) > tx_now(scan->tx)) {
      if (due_at(record) < *next_due_at) *next_due_at = due_at(record);
      break;
    }
    out->items[out->count++] = record;
  }
  return FF_OK;
}

static enum ff_rc list_listeners(struct tx *tx, struct list_event_work_result *r) {
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_listener_due, &(struct event_listener){0}, false, 1, &scan));
  return list_due(&scan, listener_due_at, &r->listeners, &r->next_due_at);
}

/* An older unfinished run with the event's subject may still listen for it. */
static enum ff_rc check_kept(struct tx *tx, const struct published_event *event, bool *is_kept) {
  struct subject_run from = {.topic = event->topic};
  struct tx_scan scan;
  const void *oldest = NULL;
  if (!event->subject.len || event->published_at + EVENT_KEPT_MAX_MS <= tx_now(tx)) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_subject_run_by_topic, &from, false, 1, &scan));
  TRY(tx_scan_next(&scan, &oldest));
  *is_kept = oldest && ((const struct subject_run *)oldest)->position < event->position;
  return FF_OK;
}

/* The cursor stops before the first event to delete, because deleting can take several commits. */
static enum ff_rc list_expired(struct tx *tx, struct list_event_work_result *r) {
  struct published_event from = expiry_start(r->kept);
  struct event_work due = {ARENA_ARRAY(tx_arena(tx), const void *, EVENT_WORK_PAGE), 0};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(tx, INDEX_published_by_position, &from, from.position != 0, 1, &scan));
  TRY(list_due(&scan, event_due_at, &due, &r->next_due_at));
  for (uint32_t i = 0; i < due.count; i++) {
    const struct published_event *event = due.items[i];
    bool is_kept = false;
    tx_note(check_kept(tx, event, &is_kept), &worst);
    if (!is_kept) r->expired.items[r->expired.count++] = event;
    else if (!r->expired.count) r->kept = (struct kept_events){event->position, event_id_of(event)};
  }
  return worst;
}

static enum ff_rc list_work(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct list_event_work_args *a = args;
  struct list_event_work_result *r = result;
  (void)prep, (void)e;
  r->next_due_at = INT64_MAX;
  r->deliveries.items = ARENA_ARRAY(tx_arena(tx), const void *, EVENT_WORK_PAGE);
  r->listeners.items = ARENA_ARRAY(tx_arena(tx), const void *, EVENT_WORK_PAGE);
  r->expired.items = ARENA_ARRAY(tx_arena(tx), const void *, EVENT_WORK_PAGE);
  enum ff_rc worst = list_deliveries(tx, a->after_topic, r);
  r->kept = a->kept;
  tx_note(list_listeners(tx, r), &worst);
  tx_note(list_expired(tx, r), &worst);
  return worst;
}

const struct op_code op_code_list_event_work = {0, NULL, declare_work, list_work};

/* ---- find_undelivered ---- */

static enum ff_rc find_undelivered(struct tx *tx, const void *args, const void *prep, void *result,
                                   struct ff_error *e) {
  struct find_undelivered_result *r = result;
  struct tx_scan scan;
  const void *record = NULL;
  (void)args, (void)prep, (void)e;
  TRY(tx_scan_open(tx, INDEX_delivery_by_age, &(struct event_delivery){0}, false, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct event_delivery *oldest = record;
  if (!oldest) return FF_OK;
  exec_id_format_plain((struct exec_id){oldest->partition, oldest->event}, &r->event);
  r->age_ms = tx_now(tx) > oldest->published_at ? tx_now(tx) - oldest->published_at : 0;
  return FF_OK;
}

const struct op_code op_code_find_undelivered = {0, NULL, NULL, find_undelivered};
