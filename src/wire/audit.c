/*
 * GET /v1/audit: its query, its response and its part of the OpenAPI document.
 */
#include "wire/audit.h"

#include "base/ids/ids.h"
#include "wire/json_writer.h"
#include "wire/openapi_impl.h"
#include "wire/route.h"
#include "wire/runs.h"

enum { PAGE_MAX = 1000, SHOWN_MAX_BYTES = 60 };

static enum ff_rc reject_value(const char *name, const char *expected, struct ff_str value,
                               struct ff_error *e) {
  struct ff_str shown = text_cut(value, SHOWN_MAX_BYTES);
  return error_field(e, FF_CODE_invalid_input, name, "expected %s, got `" TEXT_FMT "`", expected,
                     TEXT_ARG(shown));
}

static enum ff_rc read_parameter(struct ff_str name, struct ff_str value,
                                 struct ff_list_audit_entries_args *args, struct ff_error *e) {
  struct uuid cursor;
  uint64_t limit = 0;
  if (text_equal_c(name, "actor")) {
    args->actor = value;
  } else if (text_equal_c(name, "run")) {
    args->execution_id = value;
  } else if (text_equal_c(name, "after")) {
    if (!uuid_parse(value, &cursor))
      return reject_value("after", "`next` of the previous page", value, e);
    args->cursor = value;
  } else if (text_equal_c(name, "limit")) {
    if (!parse_u64(value, &limit) || limit < 1 || limit > PAGE_MAX)
      return reject_value("limit", "an integer from 1 to 1000", value, e);
    args->limit = (uint32_t)limit;
  } else {
    return reject_value("query", "run, actor, limit or after", name, e);
  }
  return FF_OK;
}

enum ff_rc audit_read_query(struct ff_str query, struct arena *arena,
                            struct ff_list_audit_entries_args *args, struct ff_error *e) {
  for (struct ff_str name, value; route_next_query(&query, &name, &value);) {
    if (!route_decode(name, true, arena, &name) || !route_decode(value, true, arena, &value))
      return error_field(e, FF_CODE_invalid_input, "query", "is not valid percent-encoded UTF-8");
    if (value.len) TRY(read_parameter(name, value, args, e));
  }
  return FF_OK;
}

static void write_entry(struct buffer *out, const struct ff_audit_entry *entry) {
  buffer_append_char(out, '{');
  write_text(out, "id", ff_text(entry->id.text));
  write_number(out, "at", (uint64_t)entry->at);
  write_text(out, "actor", entry->actor);
  write_text(out, "action", entry->action);
  write_text(out, "subject", entry->subject);
  run_write_id(out, "run", ff_text(entry->execution_id.text));
  write_open(out, "details", '{');
  for (size_t i = 0; i < entry->details.count; i++) {
    if (i) buffer_append_char(out, ',');
    json_write_text(out, entry->details.items[i].key);
    buffer_append_char(out, ':');
    json_write_text(out, entry->details.items[i].value);
  }
  buffer_append_c(out, "}}");
}

void audit_write_list(struct buffer *out, const struct ff_list_audit_entries_result *result) {
  buffer_append_c(out, "{\"entries\":[");
  for (size_t i = 0; i < result->entries.count; i++) {
    write_item(out);
    write_entry(out, &result->entries.items[i]);
  }
  buffer_append_char(out, ']');
  write_text(out, "next", result->next_cursor);
  buffer_append_char(out, '}');
}

/* clang-format off */
#define STRING(name) "\"" name "\":{\"type\":\"string\"}"
#define OBJECT(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define QUERY(name, type, about) \
  "{\"name\":\"" name "\",\"in\":\"query\",\"description\":\"" about "\"," \
  "\"schema\":{\"type\":\"" type "\"}}"
#define ENTRY OBJECT( \
  STRING("id") ",\"at\":{\"type\":\"integer\"}," STRING("actor") "," STRING("action") "," \
  STRING("subject") "," STRING("run") \
  ",\"details\":{\"type\":\"object\"," STRING("additionalProperties") "}")

void openapi_audit(struct buffer *out) {
  buffer_append_c(out,
      ",\"/v1/audit\":{\"get\":{\"operationId\":\"get_audit_entries\","
      "\"summary\":\"List audit entries, newest first\",\"tags\":[\"audit\"],\"parameters\":["
      QUERY("run", "string", "Selects the entries of the run with this ID or key.") ","
      QUERY("actor", "string", "Selects the entries of this actor.") ","
      QUERY("limit", "integer", "Page size, 1 to 1,000.") ","
      QUERY("after", "string", "`next` of the previous page.")
      "],\"responses\":{\"200\":{\"description\":\"Success\","
      "\"content\":{\"application/json\":{\"schema\":"
      OBJECT("\"entries\":{\"type\":\"array\",\"items\":" ENTRY "}," STRING("next"))
      "}}}," FAILS "}}}");
}
/* clang-format on */
