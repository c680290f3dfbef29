/*
 * Names, IDs and receipts of published events: see event.h.
 */
#include "op/publish/event.h"

#include "op/values/digest.h"

enum { EVENT_NAME_MAX_BYTES = 128, SUBJECT_MAX_BYTES = 256, RECEIPT_MARGIN_MS = 60000 };

static_assert((int)METRIC_effect_WORDS == (int)EFFECT_COUNT,
              "the metric has a word for each effect");

static enum ff_rc check_printable(struct ff_str text, const char *field, size_t max,
                                  struct ff_error *e) {
  TRY(text_check(text, field, max, e));
  for (size_t i = 0; i < text.len; i++) {
    unsigned char byte = (unsigned char)text.ptr[i];
    if (byte < ' ' || byte == 0x7f)
      return error_field(e, FF_CODE_invalid_input, field,
                         "must not contain control characters, got 0x%02x at byte %zu", byte, i);
  }
  return FF_OK;
}

enum ff_rc event_check_name(struct ff_str name, const char *field, struct ff_error *e) {
  if (!name.len) return error_field(e, FF_CODE_invalid_input, field, "must not be empty");
  return check_printable(name, field, EVENT_NAME_MAX_BYTES, e);
}

enum ff_rc event_check_subject(struct ff_str subject, struct ff_error *e) {
  return check_printable(subject, "subject", SUBJECT_MAX_BYTES, e);
}

struct uuid event_channel_id(struct arena *arena, struct ff_str name, struct ff_str subject) {
  return sha256_uuid(
      arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(name), TEXT_ARG(subject)));
}

struct uuid event_topic_id(struct arena *arena, struct ff_str name, struct ff_str subject) {
  return event_channel_id(arena, subject.len ? TEXT_LIT("") : name, subject);
}

struct event_topic event_topic_key(const struct op_config *config, struct uuid topic) {
  return (struct event_topic){.partition = partition_of_uuid(topic, config->flow_partitions),
                              .topic = topic};
}

int64_t event_position_at(int64_t time) {
  const int64_t latest = INT64_MAX / POSITIONS_PER_MS / 2;
  return time < 0 ? 0 : (time < latest ? time : latest) * POSITIONS_PER_MS;
}

enum ff_rc event_find(struct tx *tx, struct exec_id id, const struct published_event **out) {
  struct published_event key = {.partition = id.partition, .id = id.uuid};
  *out = NULL;
  return uuid_is_nil(id.uuid) ? FF_OK : tx_get_published_event(tx, &key, out);
}

enum ff_rc event_open_channel(struct tx *tx, struct uuid channel, int64_t after,
                              struct tx_scan *scan) {
  /* No event has a nil ID, so this sorts before the event at the next position. */
  struct published_event from = {.channel = channel, .position = after + 1};
  return tx_scan_open(tx, INDEX_published_by_channel, &from, true, 1, scan);
}

enum ff_rc event_find_delivery(struct tx *tx, const struct published_event *event,
                               const struct event_delivery **out) {
  struct event_delivery key = {
      .partition = event->partition, .topic = event->topic, .position = event->position};
  return tx_get_event_delivery(tx, &key, out);
}

enum ff_rc event_record_receipt(struct tx *tx, const struct published_event *event,
                                enum event_effect effect, struct exec_id run, struct ff_str task) {
  struct event_receipt key = {.partition = event->partition,
                              .event = event->id,
                              .effect = (uint8_t)effect,
                              .run_partition = run.partition,
                              .run_id = run.uuid};
  const struct event_receipt *stored = NULL;
  tx_count(tx, METRIC_event_receivers, (struct ff_str){0}, effect, 1);
  /* Another engine may be deleting the event, and nothing would delete this receipt afterwards. */
  if (event_expires_at(event->position) - RECEIPT_MARGIN_MS < tx_now(tx)) return FF_OK;
  bool has_new_id = effect == EFFECT_STARTED;
  if (effect == EFFECT_WOKEN) tx_expect_absent(tx, RECORD_KIND_event_receipt, &key);
  if (!has_new_id) TRY(tx_get_event_receipt(tx, &key, &stored));
  if (stored) return FF_OK;
  struct event_receipt *receipt = tx_insert_new_event_receipt(tx, &key);
  receipt->task = task;
  receipt->received_at = tx_now(tx);
  return FF_OK;
}
