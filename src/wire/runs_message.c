/*
 * The responses of /v1/runs/{run}/values and /v1/runs/{run}/requests.
 */
#include "base/json/json_scan.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

/* An imported record can hold anything, so the value is checked before it joins a response. */
static void write_json_value(struct buffer *out, struct ff_str value, struct ff_str encoding) {
  struct ff_str json;
  if (!value.len || !json_scan_all(value, &json, NULL)) return;
  write_name(out, "value");
  buffer_append_text(out, json);
  run_write_types(out, "value_types", encoding);
}

static void write_exposed(struct buffer *out, const struct ff_exposed_value *v) {
  write_text(out, "name", v->name);
  write_json_value(out, v->value, v->value_encoding);
  write_number(out, "updated_at", (uint64_t)v->updated_at);
}

void run_write_values(struct buffer *out, const struct ff_read_values_args *a,
                      const struct ff_read_values_result *r) {
  buffer_append_char(out, '{');
  if (text_present(a->name)) {
    struct ff_exposed_value unset = {.name = a->name};
    write_exposed(out, r->values.count ? r->values.items : &unset);
  } else {
    write_open(out, "values", '[');
    for (size_t i = 0; i < r->values.count; i++) {
      write_item(out);
      buffer_append_char(out, '{');
      write_exposed(out, &r->values.items[i]);
      buffer_append_char(out, '}');
    }
    buffer_append_char(out, ']');
  }
  write_flag(out, "finished", r->finished);
  buffer_append_char(out, '}');
}

/* A request that a failover has lost is pending too, because the caller then sends it again. */
static const char *status_of(enum ff_outcome outcome) {
  if (outcome == FF_outcome_ok) return "replied";
  if (outcome == FF_outcome_rejected) return "rejected";
  return outcome == FF_outcome_closed ? "unanswered" : "pending";
}

void run_write_reply(struct buffer *out, const struct ff_read_reply_result *r) {
  write_text(out, "status", ff_text(status_of(r->outcome)));
  write_json_value(out, r->value, r->value_encoding);
  write_text(out, "reason", r->reason);
}
