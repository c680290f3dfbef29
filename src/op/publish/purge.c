/*
 * purge_event: deletes a page of an expired event's receipts, and the event with the last page.
 */
#include "op/publish/event.h"

static enum ff_rc find_relay(struct tx *tx, const struct published_event *event,
                             const struct event_relay **out) {
  struct event_relay key = {
      .partition = event->partition, .topic = event->topic, .position = event->position};
  return tx_config(tx)->shard_count ? tx_get_event_relay(tx, &key, out) : FF_OK;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct event_work_item *item = &((const struct purge_event_args *)args)->item;
  const struct published_event *listed = item->listed;
  struct event_receipt from = {.partition = listed->partition, .event = listed->id};
  struct event_topic topic_key = {.partition = listed->partition, .topic = listed->topic};
  const struct published_event *event = NULL;
  const struct event_delivery *delivery = NULL;
  const struct event_topic *topic = NULL;
  const struct event_relay *relay = NULL;
  struct tx_scan receipts;
  (void)prep, (void)result, (void)e;
  enum ff_rc worst = tx_get_published_event(tx, listed, &event);
  tx_note(event_find_delivery(tx, listed, &delivery), &worst);
  tx_note(tx_get_event_topic(tx, &topic_key, &topic), &worst);
  tx_note(tx_scan_open(tx, INDEX_receipt_by_event, &from, false, item->limit, &receipts), &worst);
  tx_note(find_relay(tx, listed, &relay), &worst);
  TRY(worst);
  /* A key that is published again after its event has expired gives the same ID. */
  if (!event || event->position != listed->position || delivery || relay) return FF_OK;
  for (uint32_t deleted = 0;; deleted++) {
    const void *receipt = NULL;
    if (deleted == item->limit) return FF_OK;
    TRY(tx_scan_next(&receipts, &receipt));
    if (!receipt) break;
    tx_delete_event_receipt(tx, receipt);
  }
  if (topic && topic->position == event->position) tx_delete_event_topic(tx, topic);
  tx_delete_published_event(tx, event);
  return FF_OK;
}

const struct op_code op_code_purge_event = {0, NULL, NULL, run};
