/*
 * The steps of erase_subject. They delete the events that a subject has now, oldest
 * first. Events that are published meanwhile stay, so a busy publisher can't prolong the erasure.
 */
#include "op/publish/relay.h"

enum { EVENTS_PER_COMMIT = 50, RECEIPTS_PER_EVENT = 100 };

extern const struct op_code op_code_purge_event;

static enum ff_rc check_subject(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  struct ff_str subject = ((const struct ff_erase_subject_args *)args)->subject;
  (void)config, (void)prep, (void)arena;
  if (!subject.len) return error_field(e, FF_CODE_invalid_input, "subject", "must not be empty");
  return event_check_subject(subject, e);
}

static enum ff_rc mark_subject(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  struct ff_str subject = ((const struct ff_erase_subject_args *)args)->subject;
  struct erasure *key = &((struct mark_erased_subject_result *)result)->key;
  struct event_topic topic_key =
      event_topic_key(tx_config(tx), event_topic_id(tx_arena(tx), TEXT_LIT(""), subject));
  const struct event_topic *topic = NULL;
  const struct erasure *stored = NULL;
  (void)prep, (void)e;
  TRY(tx_get_event_topic(tx, &topic_key, &topic));
  key->partition = topic_key.partition;
  key->id = topic_key.topic;
  key->position = topic && topic->position ? topic->position : event_position_at(tx_now(tx));
  TRY(tx_get_erasure(tx, key, &stored));
  struct erasure *erasure = stored ? tx_edit_erasure(tx, stored) : tx_insert_erasure(tx, key);
  erasure->is_subject = 1;
  erasure->subject = subject;
  return FF_OK;
}

const struct op_code op_code_mark_erased_subject = {.prepare = check_subject, .run = mark_subject};

static enum ff_rc first_receipt(struct tx *tx, const struct published_event *event,
                                const void **receipt) {
  struct event_receipt from = {.partition = event->partition, .event = event->id};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_receipt_by_event, &from, false, RECEIPTS_PER_EVENT + 1, &scan));
  return tx_scan_next(&scan, receipt);
}

/* purge_event changes nothing while the event is being delivered. */
static enum ff_rc delete_event(struct tx *tx, const struct published_event *event,
                               struct erase_subject_page_result *r, struct ff_error *e) {
  struct purge_event_args purge = {{.listed = event, .limit = RECEIPTS_PER_EVENT}};
  struct purge_event_result purged = {0};
  const void *receipt_before = NULL;
  const void *receipt_after = NULL;
  TRY(first_receipt(tx, event, &receipt_before));
  TRY(op_code_purge_event.run(tx, &purge, NULL, &purged, e));
  TRY(first_receipt(tx, event, &receipt_after));
  TRY(tx_get_published_event(tx, event, &event));
  r->awaits_delivery |= event && receipt_after == receipt_before;
  r->deleted += event == NULL;
  return FF_OK;
}

static enum ff_rc erase_page(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct erasure *erasure = ((const struct erase_subject_page_args *)args)->erasure;
  struct erase_subject_page_result *r = result;
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  (void)prep;
  struct published_event from = {.subject = erasure->subject};
  TRY(tx_scan_open(tx, INDEX_published_by_subject, &from, false, EVENTS_PER_COMMIT, &scan));
  for (uint32_t seen = 0; seen < EVENTS_PER_COMMIT; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct published_event *event = record;
    if (!event || event->position > erasure->position) {
      r->is_done = r->deleted == seen;
      break;
    }
    tx_note(delete_event(tx, event, r, e), &worst);
  }
  if (r->deleted) tx_note(erasure_mark_raise(tx, erasure->partition, erasure->position), &worst);
  return worst;
}

const struct op_code op_code_erase_subject_page = {.run = erase_page};

static enum ff_rc clear_subject(struct tx *tx, const void *args, const void *prep, void *result,
                                struct ff_error *e) {
  const struct erasure *stored = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_erasure(tx, ((const struct clear_erased_subject_args *)args)->key, &stored));
  if (stored) tx_edit_erasure(tx, stored)->subject = (struct ff_str){0};
  return FF_OK;
}

const struct op_code op_code_clear_erased_subject = {.run = clear_subject};
