/*
 * /v1/publish and /v1/published in the OpenAPI document (server/published.c).
 */
#include "wire/openapi_impl.h"

/* clang-format off */
#define OF_TYPE(name, type) "\"" name "\":{\"type\":\"" type "\"}"
#define STRING(name) OF_TYPE(name, "string")
#define INTEGER(name) OF_TYPE(name, "integer")
#define BOOLEAN(name) OF_TYPE(name, "boolean")
#define OBJECT(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define ARRAY(name, items) "\"" name "\":{\"type\":\"array\",\"items\":" items "}"
#define CONTENT(schema) "\"content\":{\"application/json\":{\"schema\":" schema "}}"
#define RESPONSE(status, about, schema) \
  "\"" status "\":{\"description\":\"" about "\"," CONTENT(schema) "},"
#define QUERY(name, type, about) \
  "{\"name\":\"" name "\",\"in\":\"query\",\"description\":\"" about "\"," \
  OF_TYPE("schema", type) "}"

#define NAMES STRING("name") "," STRING("subject") "," STRING("key")
#define VALUE "\"value\":{},\"value_types\":{}"
#define EVENT \
  STRING("id") "," NAMES "," INTEGER("published_at") "," BOOLEAN("delivered") "," \
  INTEGER("depth") "," BOOLEAN("loop") \
  ",\"cause\":" OBJECT(STRING("run") "," STRING("task") "," STRING("event"))
#define RECEIVER OBJECT(STRING("effect") "," STRING("run") "," STRING("task") "," INTEGER("at"))
#define PUBLISHED OBJECT(STRING("id") "," BOOLEAN("created"))
#define PAGE \
  QUERY("limit", "integer", "Page size, 1 to 1,000.") "," \
  QUERY("after", "string", "`next` of the previous page.")

static const struct published_route {
  const char *path, *method, *id, *summary, *request, *responses;
} routes[] = {
    {"/v1/publish", "post", "publish", "Publish an event",
     "\"requestBody\":{\"required\":true," CONTENT(
         "{\"type\":\"object\",\"required\":[\"name\"],\"properties\":{" NAMES "," VALUE ","
         STRING("request_id") "," STRING("trace") "," STRING("run") "}}") "}",
     RESPONSE("200", "The event was already stored", PUBLISHED)
     RESPONSE("201", "The event is stored", PUBLISHED)},
    {"/v1/published", "get", "get_published_events", "List published events, newest first",
     "\"parameters\":[" QUERY("name", "string", "Selects events with this name.") ","
         QUERY("subject", "string", "Selects events with this subject.") "," PAGE "]",
     RESPONSE("200", "Success", OBJECT(ARRAY("events", OBJECT(EVENT)) "," STRING("next")))},
    {"/v1/published/{event}", "get", "get_published_event",
     "Get a published event with its causes and receivers",
     "\"parameters\":[{\"name\":\"event\",\"in\":\"path\",\"required\":true,"
         "\"description\":\"ID of the event\"," OF_TYPE("schema", "string") "}," PAGE "]",
     RESPONSE("200", "Success",
              OBJECT(EVENT "," VALUE "," STRING("value_base64") "," ARRAY("chain", OBJECT(EVENT))
                     "," ARRAY("receivers", RECEIVER) "," STRING("next")))},
};
/* clang-format on */

void openapi_published(struct buffer *out) {
  for (const struct published_route *r = routes; r < routes + ARRAY_LEN(routes); r++)
    buffer_printf(out,
                  ",\"%s\":{\"%s\":{\"operationId\":\"%s\",\"summary\":\"%s\","
                  "\"tags\":[\"published\"],%s,\"responses\":{%s" FAILS "}}}",
                  r->path, r->method, r->id, r->summary, r->request, r->responses);
}
