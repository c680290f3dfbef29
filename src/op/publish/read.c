/*
 * list_published_events and describe_published_event.
 */
#include "op/access/access.h"
#include "op/publish/event.h"

enum { EVENTS_DEFAULT = 50, RECEIVERS_DEFAULT = 100, PAGE_MAX = 1000, CHAIN_MAX = 16 };
enum { EXAMINED_MAX = 2000 }; /* for one page, if a limited caller cannot see most events */

/* ---- pages ---- */

/* Its text is NUMBER_ID: the position and ID of an event, or the effect and run of a receipt. */
struct cursor {
  int64_t number;
  struct exec_id id;
};

static enum ff_rc cursor_parse(const struct op_config *config, struct ff_str text, int64_t max,
                               struct cursor *out, struct ff_error *e) {
  if (!text.len) return FF_OK;
  const char *separator = memchr(text.ptr, '_', text.len);
  size_t digits = separator ? (size_t)(separator - text.ptr) : 0;
  if (digits && parse_i64(text_of(text.ptr, digits), &out->number) && out->number >= 0 &&
      out->number <= max &&
      exec_id_parse(text_of(separator + 1, text.len - digits - 1), "cursor",
                    config->flow_partitions, &out->id, NULL) == FF_OK)
    return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "cursor",
                     "must be the cursor that the previous page returned");
}

static struct ff_str cursor_format(struct arena *arena, struct cursor cursor) {
  struct ff_id id;
  exec_id_format_plain(cursor.id, &id);
  return arena_printf(arena, "%lld_%s", (long long)cursor.number, id.text);
}

static uint32_t page_size(uint32_t limit, uint32_t usual) {
  if (!limit) return usual;
  return limit < PAGE_MAX ? limit : PAGE_MAX;
}

static struct exec_id cause_of(const struct published_event *event) {
  return (struct exec_id){event->cause_partition, event->cause_id};
}

static enum ff_rc view_event(struct tx *tx, const struct published_event *event,
                             struct ff_published_event *out) {
  const struct event_delivery *delivery = NULL;
  bool sees_cause = false;
  TRY(event_find_delivery(tx, event, &delivery));
  TRY(access_sees_task_name(tx, event->run_task, &sees_cause));
  *out = (struct ff_published_event){.name = event->name,
                                     .subject = event->subject,
                                     .key = event->idempotency_key,
                                     .published_at = event->published_at,
                                     .delivered = !delivery,
                                     .cause_task = sees_cause ? event->run_task : text_of(NULL, 0),
                                     .depth = event->depth,
                                     .loop = event->in_loop};
  exec_id_format_plain(event_id_of(event), &out->id);
  if (sees_cause && !uuid_is_nil(event->run_id))
    exec_id_format((struct exec_id){event->run_partition, event->run_id}, &out->cause_run);
  if (!uuid_is_nil(event->cause_id)) exec_id_format_plain(cause_of(event), &out->cause_event);
  return FF_OK;
}

/* ---- list_published_events ---- */

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_published_events_args *a = args;
  (void)arena;
  if (a->name.len) TRY(event_check_name(a->name, "name", e));
  TRY(event_check_subject(a->subject, e));
  return cursor_parse(config, a->cursor, INT64_MAX, prep, e);
}

static enum index_id index_for(const struct ff_list_published_events_args *a) {
  if (a->subject.len) return a->name.len ? INDEX_published_by_channel : INDEX_published_by_subject;
  return a->name.len ? INDEX_published_by_name : INDEX_published_by_position;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_list_published_events_args *a = args;
  struct ff_list_published_events_result *r = result;
  struct cursor last = *(const struct cursor *)prep;
  struct arena *arena = tx_arena(tx);
  uint32_t limit = page_size(a->limit, EVENTS_DEFAULT);
  struct published_event from = {.partition = last.id.partition,
                                 .id = last.id.uuid,
                                 .position = last.number,
                                 .name = a->name,
                                 .subject = a->subject,
                                 .channel = event_channel_id(arena, a->name, a->subject)};
  struct ff_published_event *items = ARENA_ARRAY(arena, struct ff_published_event, limit);
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  (void)e;
  r->events.items = items;
  TRY(tx_scan_open_backwards(tx, index_for(a), &from, a->cursor.len > 0, limit + 1, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct published_event *event = record;
    if (!event) return worst;
    if (r->events.count == limit || scan.served > EXAMINED_MAX) break;
    if (caller_allows_event(tx_caller(tx), event->name))
      tx_note(view_event(tx, event, &items[r->events.count++]), &worst);
    last = (struct cursor){event->position, event_id_of(event)};
  }
  r->next_cursor = cursor_format(arena, last);
  return worst;
}

const struct op_code op_code_list_published_events = {sizeof(struct cursor), list_prepare, NULL,
                                                      list_run};

/* ---- describe_published_event ---- */

struct describe_prep {
  struct exec_id id;
  struct cursor after;
  uint32_t limit;
};

static enum ff_rc describe_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct ff_describe_published_event_args *a = args;
  struct describe_prep *p = prep;
  (void)arena;
  p->limit = page_size(a->limit, RECEIVERS_DEFAULT);
  if (exec_id_parse(a->event, "event", config->flow_partitions, &p->id, NULL) != FF_OK)
    return error_field(e, FF_CODE_invalid_input, "event",
                       "must be the ID that publishing the event returned");
  return cursor_parse(config, a->cursor, UINT8_MAX, &p->after, e);
}

static enum ff_rc list_chain(struct tx *tx, const struct published_event *event,
                             struct ff_published_events *out) {
  struct ff_published_event *items =
      ARENA_ARRAY(tx_arena(tx), struct ff_published_event, CHAIN_MAX);
  enum ff_rc worst = FF_OK;
  out->items = items;
  while (out->count < CHAIN_MAX) {
    TRY(event_find(tx, cause_of(event), &event));
    if (!event || !caller_allows_event(tx_caller(tx), event->name)) break;
    tx_note(view_event(tx, event, &items[out->count++]), &worst);
  }
  return worst;
}

static enum ff_rc list_receivers(struct tx *tx, const struct describe_prep *p,
                                 struct ff_describe_published_event_result *r) {
  static const char *const effects[EFFECT_COUNT] = {"started", "skipped", "cancelled", "woken"};
  struct cursor last = p->after;
  struct event_receipt from = {.partition = p->id.partition,
                               .event = p->id.uuid,
                               .effect = (uint8_t)last.number,
                               .run_partition = last.id.partition,
                               .run_id = last.id.uuid};
  struct ff_event_receiver *items = ARENA_ARRAY(tx_arena(tx), struct ff_event_receiver, p->limit);
  struct tx_scan scan;
  r->receivers.items = items;
  TRY(tx_scan_open(tx, INDEX_receipt_by_event, &from, true, p->limit + 1, &scan));
  for (const void *record = NULL;;) {
    TRY(access_scan_next(&scan, &record));
    const struct event_receipt *receipt = record;
    if (!receipt || receipt->effect >= EFFECT_COUNT) return FF_OK;
    if (r->receivers.count == p->limit) break;
    struct ff_event_receiver *item = &items[r->receivers.count++];
    last = (struct cursor){receipt->effect, {receipt->run_partition, receipt->run_id}};
    item->effect = ff_text(effects[receipt->effect]);
    item->task = receipt->task;
    item->received_at = receipt->received_at;
    if (receipt->effect != EFFECT_SKIPPED) exec_id_format(last.id, &item->run);
  }
  r->next_cursor = cursor_format(tx_arena(tx), last);
  return FF_OK;
}

static enum ff_rc describe_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct describe_prep *p = prep;
  struct ff_describe_published_event_result *r = result;
  const struct published_event *event = NULL;
  (void)args;
  TRY(event_find(tx, p->id, &event));
  if (!event || !caller_allows_event(tx_caller(tx), event->name))
    return error_field(e, FF_CODE_event_not_found, "event",
                       "no event has this ID; it may have expired or been erased");
  r->value = event->value;
  r->value_encoding = event->encoding;
  /* This is read first, so that the receivers of a delivered event are complete. */
  TRY(view_event(tx, event, &r->event));
  enum ff_rc worst = list_receivers(tx, p, r);
  tx_note(list_chain(tx, event, &r->chain), &worst);
  return worst;
}

const struct op_code op_code_describe_published_event = {sizeof(struct describe_prep),
                                                         describe_prepare, NULL, describe_run};
