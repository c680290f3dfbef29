/*
 * Encodes and decodes the events of the log.
 */
#include "record/tag_events.h"
#include "store/valkey/session.h"

/* A row has the event's time, the prefix of its index entry, and its fields. */
static void event_put(const struct valkey_store *s, const struct event *event, int earlier,
                      const struct buffer *prefix, struct buffer *out) {
  uint8_t head[VALKEY_EVENT_HEAD];
  for (unsigned i = 0; i < 8; i++) head[i] = (uint8_t)((uint64_t)event->at >> (56 - 8 * i));
  head[8] = (uint8_t)(prefix->len >> 8);
  head[9] = (uint8_t)prefix->len;
  buffer_append(out, head, sizeof head);
  buffer_append(out, prefix->ptr, prefix->len);
  struct event kept = *event;
  kept.event_id = (uint64_t)earlier; /* the field is free, because the row's key has the ID */
  if (valkey_is_compact(s)) {        /* restore_from_head brings them back */
    kept.at = kept.execution_created_at = 0;
    kept.execution_id = (struct uuid){0};
  }
  valkey_row_encode(&valkey_schema(s)->layouts, RECORD_KIND_event, &kept, valkey_current_form(s),
                    out);
}

void valkey_event_encode(struct valkey_session *c, const struct event *event, int earlier) {
  buffer_clear(&c->low);
  buffer_clear(&c->body);
  valkey_member(INDEX_event_by_execution, event, &c->low);
  event_put(c->store, event, earlier, &c->low, &c->body);
}

void valkey_put_event(struct valkey_session *c, const struct event *event, int earlier) {
  if (earlier == TAG_EVENT_OMITTED) {
    valkey_word(&c->words, "", 0);
    valkey_word(&c->words, "", 0);
    return;
  }
  valkey_event_encode(c, event, earlier);
  valkey_word(&c->words, c->low.ptr, c->low.len);
  valkey_word(&c->words, c->body.ptr, c->body.len);
}

static uint64_t read_big_endian(const char *bytes) {
  uint64_t value;
  memcpy(&value, bytes, sizeof value);
  return __builtin_bswap64(value);
}

/* The head has the event's time and the prefix of event_by_execution, in the encoding of index keys. */
static void restore_from_head(struct ff_str head, struct event *event) {
  enum { CREATED_AT = VALKEY_EVENT_HEAD, PARTITION = CREATED_AT + 8, RUN_ID = PARTITION + 2 };
  if (event->at || head.len != RUN_ID + sizeof event->execution_id) return;
  event->at = (int64_t)read_big_endian(head.ptr);
  event->execution_created_at =
      (int64_t)(read_big_endian(head.ptr + CREATED_AT) ^ UINT64_C(1) << 63);
  memcpy(&event->execution_id, head.ptr + RUN_ID, sizeof event->execution_id);
}

enum ff_rc valkey_event_load(struct valkey_store *s, uint64_t event_id,
                             const struct valkey_reply *row, struct arena *arena,
                             struct event **out, struct ff_error *e) {
  struct event blank = {.event_id = event_id};
  struct ff_str body = valkey_event_body(valkey_text(row));
  const void *record;
  struct ff_error why;
  *out = NULL;
  if (!body.ptr || !event_id)
    return store_corrupt(RECORD_KIND_event, &blank, "row", "too short", e);
  enum ff_rc rc = valkey_row_load(s, RECORD_KIND_event, 0, body, arena, &record, &why);
  if (rc) return store_corrupt(RECORD_KIND_event, &blank, why.field, "cannot be parsed", e);
  *out = (struct event *)(uintptr_t)record; /* newly allocated, so it may be modified */
  restore_from_head(text_of(row->text.ptr, row->text.len - body.len), *out);
  (*out)->head.store_row = (*out)->event_id;
  (*out)->event_id = event_id;
  return FF_OK;
}

void valkey_saw(struct valkey_store *s, uint64_t last_event) {
  uint64_t known = atomic_load(&s->last_event);
  while (known < last_event)
    if (atomic_compare_exchange_weak(&s->last_event, &known, last_event)) return;
}

enum ff_rc valkey_log_resume(struct valkey_store *s, struct valkey_wire *w, uint64_t end,
                             struct ff_error *e) {
  struct valkey_words words = {.count = 0};
  int64_t ignored;
  buffer_init(&words.text);
  valkey_log_call(s, VALKEY_RESTORE_LOG, &words);
  valkey_word_number(&words, (int64_t)end);
  valkey_word_number(&words, 0);
  return valkey_ask_number(s, w, &words, "advance the event ids", &ignored, e);
}
