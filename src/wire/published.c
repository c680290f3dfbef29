/*
 * See published.h.
 */
#include "wire/published.h"

#include "op/values/value_types.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

/* ---- requests ---- */

struct publish_body {
  struct ff_publish_event_args args;
  struct ff_str value_types;
};

#define AT(field) .offset = offsetof(struct publish_body, field)
static const struct read_field publish_fields[] = {
    {"name", READ_TEXT, AT(args.name), .required = true},
    {"value", READ_VALUE, AT(args.value)},
    {"subject", READ_TEXT, AT(args.subject)},
    {"key", READ_TEXT, AT(args.key)},
    {"request_id", READ_TEXT, AT(args.request_id)},
    {"value_types", READ_JSON, AT(value_types)},
    {"trace", READ_TEXT, AT(args.trace)},
    {"run", READ_TEXT, AT(args.run)},
};
static const struct read_object publish_object = {.name = "publish",
                                                  .fields = publish_fields,
                                                  .field_count = ARRAY_LEN(publish_fields),
                                                  .size = sizeof(struct publish_body)};

enum read_outcome published_read_request(struct ff_str text, struct arena *arena,
                                         struct ff_publish_event_args *out, struct ff_error *e) {
  struct publish_body body = {.args = FF_ARGS(publish_event)};
  enum read_outcome outcome = json_read(text, &publish_object, &body, arena, e);
  if (outcome != READ_OK) return outcome;
  *out = body.args;
  enum ff_rc rc =
      value_types_encode(body.value_types, "value_types", arena, &out->value_encoding, e);
  return rc == FF_OK ? READ_OK : READ_MISFIT;
}

/* ---- responses ---- */

void published_write_id(struct buffer *out, const struct ff_publish_event_result *r) {
  buffer_append_char(out, '{');
  write_text(out, "id", ff_text(r->event.text));
  run_write_created(out, r->outcome == FF_outcome_created);
  buffer_append_char(out, '}');
}

/* Leaves the object open. */
static void begin_event(struct buffer *out, const struct ff_published_event *event) {
  buffer_append_char(out, '{');
  write_text(out, "id", ff_text(event->id.text));
  write_text(out, "name", event->name);
  write_text(out, "subject", event->subject);
  write_text(out, "key", event->key);
  write_number(out, "published_at", (uint64_t)event->published_at);
  buffer_printf(out, ",\"delivered\":%s,\"depth\":%u", event->delivered ? "true" : "false",
                event->depth);
  write_flag(out, "loop", event->loop);
  if (!event->cause_run.text[0]) return;
  write_open(out, "cause", '{');
  run_write_id(out, "run", ff_text(event->cause_run.text));
  write_text(out, "task", event->cause_task);
  write_text(out, "event", ff_text(event->cause_event.text));
  buffer_append_char(out, '}');
}

static void write_events(struct buffer *out, const char *name, struct ff_published_events events) {
  write_open(out, name, '[');
  for (size_t i = 0; i < events.count; i++) {
    write_item(out);
    begin_event(out, &events.items[i]);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

void published_write_list(struct buffer *out, const struct ff_list_published_events_result *r) {
  buffer_append_char(out, '{');
  write_events(out, "events", r->events);
  write_text(out, "next", r->next_cursor);
  buffer_append_char(out, '}');
}

void published_write_event(struct buffer *out, const struct ff_describe_published_event_result *r) {
  begin_event(out, &r->event);
  run_write_event_value(out, r->value, r->value_encoding);
  write_events(out, "chain", r->chain);
  write_open(out, "receivers", '[');
  for (size_t i = 0; i < r->receivers.count; i++) {
    const struct ff_event_receiver *receiver = &r->receivers.items[i];
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "effect", receiver->effect);
    run_write_id(out, "run", ff_text(receiver->run.text));
    write_text(out, "task", receiver->task);
    write_number(out, "at", (uint64_t)receiver->received_at);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
  write_text(out, "next", r->next_cursor);
  buffer_append_char(out, '}');
}
