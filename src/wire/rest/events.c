/*
 * The text of server-sent events. A subscription's events are described by the tables; a frame has the
 * shape of the other stream routes.
 */
#include "wire/rest/events.h"

#include "flowfabric/events.h"
#include "flowfabric/stream.h"
#include "op/values/values.h"
#include "wire/rest/named_route.h"

/* The id of a frame is text; a cursor becomes base64url without padding. */
static void put_id(struct ff_bytes id, bool frame, struct buffer *out) {
  size_t start = out->len;
  if (frame) {
    buffer_append(out, id.ptr, id.len);
    return;
  }
  base64_append(out, id);
  while (out->len > start && out->ptr[out->len - 1] == '=') out->len--;
  for (size_t i = start; i < out->len; i++) {
    if (out->ptr[i] == '+') out->ptr[i] = '-';
    if (out->ptr[i] == '/') out->ptr[i] = '_';
  }
}

static void put_event(const char *name, struct ff_bytes id, bool frame, const struct buffer *data,
                      struct buffer *out) {
  buffer_append_c(out, "id: ");
  put_id(id, frame, out);
  buffer_printf(out, "\nevent: %s\ndata: ", name);
  buffer_append_text(out, buffer_text(data));
  buffer_append_c(out, "\n\n");
}

void events_write_end(const char *name, const struct buffer *position, bool frames,
                      struct buffer *out) {
  buffer_printf(out, "event: %s\ndata: {\"cursor\":\"", name);
  put_id((struct ff_bytes){position->ptr, position->len}, frames, out);
  buffer_append_c(out, "\"}\n\n");
}

/* ---- subscriptions ---- */

/* What names an event does not stand in it again, and a word that says none is left out. */
static bool is_told(const struct ff_field *f, const void *item) {
  if (f->type == FF_FIELD_BYTES || strcmp(f->name, "kind") == 0) return false;
  return f->type != FF_FIELD_WORD || *((const uint8_t *)item + f->offset) != 0;
}

static void put_data(const struct ff_struct *s, const void *item, struct buffer *out) {
  for (uint32_t i = 0; i < s->field_count; i++) {
    struct ff_struct one = {s->name, s->size, 1, &s->fields[i]};
    size_t start = out->len;
    if (!is_told(&s->fields[i], item)) continue;
    values_json(&one, item, out); /* {"name":VALUE}, or {} of what is absent */
    if (out->len == start + 2) out->len = start;
    else out->len--;
    if (start && out->len > start) out->ptr[start] = ',';
  }
  buffer_append_char(out, '}');
}

static const char *name_of(const struct ff_struct *s, const void *item) {
  const struct ff_field *kind = values_field(s, TEXT_LIT("kind"));
  if (kind) return ff_word((enum ff_word_enum)kind->words, *((const uint8_t *)item + kind->offset));
  if (values_field(s, TEXT_LIT("outcome"))) return "completion";
  return values_field(s, TEXT_LIT("signal_id")) ? "signal" : "tag_attached";
}

static void put_events(const struct ff_field *list, const void *result, struct buffer *out,
                       struct buffer *position) {
  /* All four answers are laid out alike but for their items. */
  const struct ff_subscribe_completion_result *r = result;
  const char *item = (const char *)r->events.items;
  struct buffer data;
  buffer_init(&data);
  if (r->dropped) buffer_append_c(out, "event: backpressure\ndata: {}\n\n");
  for (size_t i = 0; i < r->events.count; i++, item += list->fields->size) {
    struct ff_bytes cursor;
    memcpy(&cursor, item + values_field(list->fields, TEXT_LIT("cursor"))->offset, sizeof cursor);
    buffer_clear(&data);
    put_data(list->fields, item, &data);
    put_event(name_of(list->fields, item), cursor, false, &data, out);
  }
  buffer_fini(&data);
  buffer_clear(position);
  buffer_append(position, r->next_cursor.ptr, r->next_cursor.len);
}

#define LAID_OUT_ALIKE(a, b)                                                               \
  _Static_assert(offsetof(struct a, events) == offsetof(struct b, events) &&               \
                     offsetof(struct a, next_cursor) == offsetof(struct b, next_cursor) && \
                     offsetof(struct a, dropped) == offsetof(struct b, dropped),           \
                 "one reader for all")
LAID_OUT_ALIKE(ff_subscribe_completion_result, ff_subscribe_lease_history_result);
LAID_OUT_ALIKE(ff_subscribe_completion_result, ff_subscribe_signal_delivery_result);
LAID_OUT_ALIKE(ff_subscribe_completion_result, ff_subscribe_instance_tags_result);

/* ---- frames of an attempt (EV-7) ---- */

static void put_frames(const struct ff_tail_stream_result *r, struct buffer *out,
                       struct buffer *position, bool *closed) {
  struct buffer data;
  buffer_init(&data);
  for (size_t i = 0; i < r->frames.count; i++) {
    const struct ff_frame *f = &r->frames.items[i];
    buffer_clear(&data);
    route_frame(&data, f);
    put_event("frame", (struct ff_bytes){f->id.ptr, f->id.len}, true, &data, out);
    buffer_clear(position);
    buffer_append_text(position, f->id);
  }
  *closed = r->closed_at && r->frames.count == 0;
  if (*closed) {
    buffer_printf(out, "event: closed\ndata: {\"closed_at\":%lld,\"closed_reason\":",
                  (long long)r->closed_at);
    json_write_text(out, r->closed_reason.ptr ? r->closed_reason : TEXT_LIT(""));
    buffer_append_c(out, "}\n\n");
  }
  buffer_fini(&data);
}

void events_write(const struct ff_struct *s, const void *result, struct buffer *out,
                  struct buffer *position, bool *closed) {
  const struct ff_field *list = values_field(s, TEXT_LIT("events"));
  *closed = false;
  if (list) put_events(list, result, out, position);
  else put_frames(result, out, position, closed);
}
