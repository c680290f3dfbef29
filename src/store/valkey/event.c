/*
 * Events as the log has them.
 */
#include "store/valkey/session.h"

/* When, what its index entry begins with, its fields. */
static void event_put(const struct valkey_store *s, const struct event *event,
                      const struct buffer *prefix, struct buffer *out) {
  uint8_t head[VALKEY_EVENT_HEAD];
  for (unsigned i = 0; i < 8; i++) head[i] = (uint8_t)((uint64_t)event->at >> (56 - 8 * i));
  head[8] = (uint8_t)(prefix->len >> 8);
  head[9] = (uint8_t)prefix->len;
  buffer_append(out, head, sizeof head);
  buffer_append(out, prefix->ptr, prefix->len);
  struct event kept = *event;
  kept.event_id = 0; /* its key in the log */
  valkey_row_encode(&valkey_schema(s)->layouts, RECORD_KIND_event, &kept, out);
}

void valkey_event_encode(struct valkey_session *c, const struct event *event) {
  buffer_clear(&c->low);
  buffer_clear(&c->body);
  valkey_member(INDEX_event_by_execution, event, &c->low);
  event_put(c->store, event, &c->low, &c->body);
}

void valkey_put_event(struct valkey_session *c, const struct event *event) {
  valkey_event_encode(c, event);
  valkey_word(&c->words, c->low.ptr, c->low.len);
  valkey_word(&c->words, c->body.ptr, c->body.len);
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
  *out = (struct event *)(uintptr_t)record; /* made just now */
  (*out)->event_id = event_id;
  return FF_OK;
}

void valkey_saw(struct valkey_store *s, uint64_t last_event) {
  uint64_t known = atomic_load(&s->last_event);
  while (known < last_event)
    if (atomic_compare_exchange_weak(&s->last_event, &known, last_event)) return;
}

enum ff_rc valkey_log_go_on(struct valkey_store *s, struct valkey_wire *w, uint64_t end,
                            struct ff_error *e) {
  struct valkey_words words = {.count = 0};
  int64_t ignored;
  buffer_init(&words.text);
  valkey_log_call(s, VALKEY_RESTORE_LOG, &words);
  valkey_word_number(&words, (int64_t)end);
  valkey_word_number(&words, 0);
  return valkey_ask_number(s, w, &words, "advance the event ids", &ignored, e);
}
