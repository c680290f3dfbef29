/*
 * /v1/worker in the OpenAPI document. The schemas of requests come from the parser's own tables.
 */
#include "wire/json_writer.h"
#include "wire/openapi_impl.h"
#include "wire/worker.h"

#include <inttypes.h>

#define TEXT "{\"type\":\"string\"}"
#define COUNT "{\"type\":\"integer\",\"minimum\":0}"
#define FLAG "{\"type\":\"boolean\"}"
#define REF(name) "{\"$ref\":\"" SCHEMAS "worker_" name "\"}"
#define ARRAY(items) "{\"type\":\"array\",\"items\":" items "}"
#define OBJECT(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define VALUE(name)                                                      \
  "\"" name "\":{},\"" name "_text\":" TEXT ",\"" name "_base64\":" TEXT \
  ",\"" name "_encoding\":" TEXT ",\"" name "_types\":{}"
#define HISTORY "\"id\":" TEXT ",\"last\":" COUNT ",\"steps\":" ARRAY(REF("step"))
#define RUNS "\"runs\":" ARRAY(REF("run"))
#define REDONE \
  "\"redone\":" ARRAY(OBJECT("\"name\":" TEXT ",\"key\":" TEXT ",\"idempotency_prefix\":" TEXT \
                             ",\"all_keys\":{\"type\":\"boolean\"}"))
#define SCHEMA_OF_TEXT TEXT
#define SCHEMA_OF_U8 FLAG
#define SCHEMA_OF_U32 COUNT
#define SCHEMA_OF_U64 COUNT
#define TASK_OPTION(type, name, flags, words) ",\"" #name "\":" SCHEMA_OF_##type
#define TASK_OPTIONS RECORD_TASK_WORKER_OPTIONS(TASK_OPTION)
#define CHILDREN \
  "\"children\":" ARRAY(OBJECT("\"key\":" TEXT ",\"task\":" TEXT "," VALUE("input") \
                               ",\"input_unknown\":" FLAG)) ",\"more\":" FLAG
#define WARNINGS "\"warnings\":" ARRAY("{\"$ref\":\"" SCHEMAS "run_warning\"}")

/* ---- requests ---- */

static void write_object(const struct read_object *, struct buffer *);

static void write_items(const struct read_field *f, struct buffer *out) {
  buffer_printf(out, "\"type\":\"array\",\"maxItems\":%" PRId64 ",\"items\":{", f->max);
  if (f->type == READ_OBJECTS) write_object(f->of, out);
  else if (f->type != READ_VALUES) write_text(out, "type", TEXT_LIT("string"));
  buffer_append_char(out, '}');
}

static void write_type(const struct read_field *f, struct buffer *out) {
  switch (f->type) {
    case READ_VALUE:
    case READ_JSON: break;
    case READ_TEXT:
    case READ_LEASE: write_text(out, "type", TEXT_LIT("string")); break;
    case READ_BOOL: write_text(out, "type", TEXT_LIT("boolean")); break;
    case READ_U32:
    case READ_U64:
    case READ_I32:
    case READ_I64:
      write_text(out, "type", TEXT_LIT("integer"));
      if (f->min >= 0) buffer_printf(out, ",\"minimum\":%" PRId64, f->min);
      write_number(out, "maximum", (uint64_t)f->max);
      break;
    case READ_OBJECT: write_object(f->of, out); break;
    case READ_PAIRS:
      buffer_append_c(out, "\"type\":\"object\",\"additionalProperties\":" TEXT);
      break;
    default: write_items(f, out); break;
  }
}

static void write_object(const struct read_object *object, struct buffer *out) {
  buffer_append_c(out, "\"type\":\"object\",\"additionalProperties\":false,\"properties\":{");
  for (uint32_t i = 0; i < object->field_count; i++) {
    write_open(out, object->fields[i].name, '{');
    write_type(&object->fields[i], out);
    write_text(out, "description", ff_text(object->fields[i].about));
    buffer_append_char(out, '}');
  }
  buffer_append_c(out, "},\"required\":[");
  for (uint32_t i = 0; i < object->field_count; i++) {
    if (!object->fields[i].required) continue;
    write_item(out);
    json_write_text(out, ff_text(object->fields[i].name));
  }
  buffer_append_char(out, ']');
}

/* ---- responses ---- */

static const char *const responses[WORKER_ROUTES] = {
    [WORKER_REGISTER] =
        OBJECT("\"protocol\":" COUNT
               ",\"features\":" ARRAY(TEXT) ",\"warnings\":" ARRAY(TEXT) ",\"neighbors\":" ARRAY(
                   OBJECT("\"worker\":" TEXT ",\"pid\":" COUNT ",\"process_start\":" TEXT))),
    [WORKER_CLAIM] = OBJECT(RUNS),
    [WORKER_STEPS] = OBJECT(HISTORY ",\"more\":" FLAG),
    [WORKER_COMMANDS] = OBJECT("\"results\":" ARRAY(REF("result")) "," RUNS),
    [WORKER_EVENTS] =
        OBJECT("\"events\":" ARRAY(OBJECT("\"type\":" TEXT ",\"lease\":" TEXT ",\"paused\":" FLAG
                                          ",\"step\":" REF("step") ",\"reason\":" TEXT))),
    [WORKER_HEARTBEAT] =
        OBJECT("\"lost\":" ARRAY(TEXT) ",\"register\":" FLAG ",\"handover\":" ARRAY(TEXT)),
    [WORKER_LEAVE] = "{\"type\":\"object\"}",
};

void openapi_worker(struct buffer *out) {
  for (size_t i = 0; i < WORKER_ROUTES; i++) {
    const struct worker_route_info *route = &worker_routes[i];
    buffer_printf(out,
                  ",\"/v1/worker/%s\":{\"post\":{\"operationId\":\"worker_%s\",\"summary\":\"%s\","
                  "\"tags\":[\"worker\"],\"requestBody\":{\"required\":true,\"content\":{"
                  "\"application/json\":{\"schema\":{",
                  route->name, route->name, route->about);
    write_object(route->body, out);
    buffer_printf(out,
                  "}}}},\"responses\":{\"200\":{\"description\":\"Success\",\"content\":{"
                  "\"application/json\":{\"schema\":%s}}}," FAILS "}}}",
                  responses[i]);
  }
}

void openapi_worker_schemas(struct buffer *out) {
  buffer_append_c(
      out,
      ",\"worker_step\":" OBJECT(
          "\"name\":" TEXT ",\"key\":" TEXT ",\"kind\":" TEXT ",\"state\":" TEXT ",\"seq\":" COUNT
          "," VALUE("value") ",\"error\":" OBJECT(
              "\"type\":" TEXT ",\"message\":" TEXT ",\"details\":{},\"original\":" OBJECT(
                  "\"type\":" TEXT
                  ",\"message\":" TEXT)) ",\"attempts\":" COUNT ",\"child\":" TEXT
                                         ",\"due_at\":" COUNT ",\"subject\":" TEXT
                                         ",\"unconfirmed\":" FLAG ",\"inputs_digest\":" TEXT
                                         ",\"digest\":" TEXT ",\"signal\":" TEXT
                                         ",\"request\":" TEXT ",\"inbox\":{\"type\":\"object\"}"));
  buffer_append_c(
      out,
      ",\"worker_run\":" OBJECT(
          "\"run\":" TEXT ",\"lease\":" TEXT ",\"task\":" TEXT ",\"queue\":" TEXT ",\"key\":" TEXT
          ",\"status\":" TEXT ",\"error_type\":" TEXT ",\"more\":" FLAG ",\"names_queue\":" FLAG
          ",\"tags\":{\"type\":\"object\",\"additionalProperties\":" TEXT
          "}," VALUE("input") ",\"attempt\":" COUNT ",\"scheduled_for\":" COUNT ",\"trace\":" TEXT
                              ",\"parent\":" TEXT ",\"limits\":" ARRAY(
                                  TEXT) ",\"batch\":" COUNT ",\"emitted\":" COUNT
                                        ",\"idempotency_prefix\":" TEXT ",\"exposed_after\":" COUNT
                                        ",\"cancel_requested\":" TEXT ",\"retried\":" COUNT
                                        ",\"created_at\":" COUNT ",\"replays_before\":" COUNT
                                        ",\"retries\":" COUNT ",\"retries_left\":" COUNT
                                        ",\"lenient\":" FLAG ",\"from_event\":" FLAG
                                        ",\"definition\":" TEXT ",\"current_definition\":" TEXT
                                        ",\"alone_ms\":" COUNT ",\"timeout_ms\":" COUNT
                                        "," REDONE TASK_OPTIONS
                                        ",\"history\":" OBJECT(HISTORY ",\"complete\":" FLAG)));
  buffer_append_c(
      out,
      ",\"worker_result\":" OBJECT(
          WARNINGS
          "," CHILDREN ",\"stored_input\":{},"
          "\"paused\":" FLAG ","
          "\"error\":" OBJECT(
              "\"code\":" TEXT ",\"field\":" TEXT ",\"message\":" TEXT
              ",\"retryable\":" FLAG) ",\"step\":" REF("step") ",\"saved\":" FLAG
                                                               ",\"acquired\":" FLAG
                                                               ",\"started\":" FLAG
                                                               ",\"stay\":" FLAG
                                                               ",\"confirmed\":" FLAG
                                                               ",\"awaited\":" FLAG
                                                               ",\"steps\":" ARRAY(REF(
                                                                   "step")) ",\"used\":" COUNT
                                                                            ",\"budget\":" COUNT
                                                                            ",\"state\":" TEXT
                                                                            ",\"action\":" TEXT
                                                                            ",\"cancel_"
                                                                            "requested\":" TEXT));
}
