/*
 * The steps that bring events from the shard of their topic to the others.
 *
 * The events of a topic are copied in order, so the topic's position shows which of them a shard
 * has. Any engine can therefore repeat a copy.
 */
#include "op/publish/event.h"

static struct event_topic topic_of(const struct event_relay *relay) {
  return (struct event_topic){.partition = relay->partition, .topic = relay->topic};
}

/* ---- copy_events ---- */

static void copy_declare(struct declare *d, const void *args, const void *prep) {
  const struct relayed_events *events = args;
  (void)prep;
  for (uint32_t i = 0; i < events->count; i++) {
    struct event_topic topic = topic_of(events->relays[i]);
    declare_get(d, RECORD_KIND_event_topic, &topic);
    if (events->events[i]) declare_get(d, RECORD_KIND_published_event, events->events[i]);
  }
}

static void insert_copy(struct tx *tx, const struct event_relay *relay,
                        const struct published_event *event, struct event_topic *topic) {
  struct published_event *copy = tx_insert_published_event(tx, event);
  struct record_head head = copy->head;
  *copy = *event;
  copy->head = head;

  struct event_delivery key = {
      .partition = relay->partition, .topic = relay->topic, .position = relay->position};
  struct event_delivery *delivery = tx_insert_new_event_delivery(tx, &key);
  delivery->event = event->id;
  delivery->published_at = event->published_at;
  delivery->previous = topic->position;
  delivery->cancels = relay->cancels;
  topic->position = event->position;
}

static enum ff_rc copy_event(struct tx *tx, const struct event_relay *relay,
                             const struct published_event *event, struct ff_error *e) {
  struct event_topic key = topic_of(relay);
  const struct event_topic *topic = NULL;
  const struct published_event *same_id = NULL;
  TRY(tx_get_event_topic(tx, &key, &topic));
  TRY(tx_get_published_event(tx, event, &same_id));
  if (topic && topic->position >= event->position) return FF_OK;
  /* The key was published again. If that is because a failover lost the first event, this shard
   * has already delivered it. */
  if (same_id && event_expires_at(same_id->position) > event->published_at) return FF_OK;
  if (same_id)
    return error_set(e, FF_CODE_store_busy, "an expired event with this key is not deleted yet");
  insert_copy(tx, relay, event,
              topic ? tx_edit_event_topic(tx, topic) : tx_insert_event_topic(tx, &key));
  return FF_OK;
}

static enum ff_rc copy_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct relayed_events *events = args;
  (void)prep, (void)result;
  for (uint32_t i = 0; i < events->count; i++)
    if (events->events[i]) TRY(copy_event(tx, events->relays[i], events->events[i], e));
  return FF_OK;
}

const struct op_code op_code_copy_events = {0, NULL, copy_declare, copy_run};

/* ---- confirm_events ---- */

static enum ff_rc confirm_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct relayed_events *events = args;
  (void)prep, (void)result;
  for (uint32_t i = 0; i < events->count; i++) {
    const struct published_event *stored = NULL;
    if (!events->events[i]) continue;
    TRY(tx_get_published_event(tx, events->events[i], &stored));
    if (!stored || stored->position != events->events[i]->position)
      return error_set(e, FF_CODE_event_not_found, "the event was lost in a failover");
  }
  return FF_OK;
}

const struct op_code op_code_confirm_events = {0, NULL, copy_declare, confirm_run};

/* ---- delete_relays ---- */

static void delete_declare(struct declare *d, const void *args, const void *prep) {
  const struct relayed_events *events = args;
  (void)prep;
  for (uint32_t i = 0; i < events->count; i++)
    declare_get(d, RECORD_KIND_event_relay, events->relays[i]);
}

static enum ff_rc delete_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct relayed_events *events = args;
  (void)prep, (void)result, (void)e;
  for (uint32_t i = 0; i < events->count; i++) {
    const struct event_relay *stored = NULL;
    TRY(tx_get_event_relay(tx, events->relays[i], &stored));
    if (stored) tx_delete_event_relay(tx, stored);
  }
  return FF_OK;
}

const struct op_code op_code_delete_relays = {0, NULL, delete_declare, delete_run};
