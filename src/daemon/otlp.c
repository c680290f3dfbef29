/*
 * Spans as JSON of the OpenTelemetry protocol 1: ids in hex, 64-bit numbers as text.
 */
#include "base/json/json.h"
#include "daemon/export.h"

#include <inttypes.h>

enum { KIND_INTERNAL = 1, KIND_SERVER = 2, STATUS_ERROR = 2 };

static void attribute(struct buffer *out, const char *key, const char *text) {
  const char *comma = out->ptr[out->len - 1] == '[' ? "" : ",";
  buffer_printf(out, "%s{\"key\":\"%s\",\"value\":{\"stringValue\":", comma, key);
  json_write_text(out, ff_text(text));
  buffer_append_c(out, "}}");
}

static void write_request(const struct span *s, struct buffer *out) {
  bool other = strcmp(s->method, "OTHER") == 0; /* as OpenTelemetry calls it */
  buffer_printf(out, "\"kind\":%d,\"name\":\"%s%s%s\",\"attributes\":[", KIND_SERVER,
                other ? "HTTP" : s->method, s->path ? " " : "", s->path ? s->path : "");
  attribute(out, "http.request.method", other ? "_OTHER" : s->method);
  if (s->path) attribute(out, "http.route", s->path);
  if (s->status)
    buffer_printf(out, ",{\"key\":\"http.response.status_code\",\"value\":{\"intValue\":\"%d\"}}",
                  s->status);
}

static void write_call(const struct span *s, const char *backend, struct buffer *out) {
  buffer_printf(out, "\"kind\":%d,\"name\":\"%s.%s\",\"attributes\":[", KIND_INTERNAL, backend,
                s->op);
  attribute(out, "backend", backend);
  attribute(out, "op", s->op);
}

/* A refusal is no error of the server; of a call it is one. */
static void write_span(const struct span *s, const char *backend, int64_t wall_us,
                       struct buffer *out) {
  bool failed = s->op ? s->code != FF_CODE_none
                      : status_is_failure(s->status, s->code) || !s->status;
  buffer_printf(out, "{\"traceId\":\"%016" PRIx64 "%016" PRIx64 "\",\"spanId\":\"%016" PRIx64 "\",",
                s->trace_high, s->trace_low, s->id);
  if (s->parent) buffer_printf(out, "\"parentSpanId\":\"%016" PRIx64 "\",", s->parent);
  buffer_printf(out,
                "\"startTimeUnixNano\":\"%" PRId64 "000\",\"endTimeUnixNano\":\"%" PRId64 "000\",",
                s->from_us + wall_us, s->to_us + wall_us);
  if (s->op) write_call(s, backend, out);
  else write_request(s, out);
  if (s->code != FF_CODE_none) attribute(out, "error_code", ff_code_name(s->code));
  if (failed) buffer_printf(out, "],\"status\":{\"code\":%d}}", STATUS_ERROR);
  else buffer_append_c(out, "],\"status\":{}}");
}

void otlp_write(const struct export_options *o, const struct span *spans, size_t count,
                int64_t wall_us, struct buffer *out) {
  buffer_append_c(out, "{\"resourceSpans\":[{\"resource\":{\"attributes\":[");
  attribute(out, "service.name", o->service);
  attribute(out, "service.version", ff_version());
  buffer_printf(out, "]},\"scopeSpans\":[{\"scope\":{\"name\":\"flowfabric\",\"version\":\"%s\"},",
                ff_version());
  buffer_append_c(out, "\"spans\":[");
  for (size_t i = 0; i < count; i++) {
    if (i) buffer_append_char(out, ',');
    write_span(&spans[i], o->backend, wall_us, out);
  }
  buffer_append_c(out, "]}]}]}");
}
