/*
 * The OpenAPI description of /v1/overview and /v1/changes. The field names must match src/server/overview*.c, which
 * writes the responses.
 */
#include "op/values/values.h"
#include "wire/openapi_impl.h"

#define TEXT "{\"type\":\"string\"}"
#define COUNT "{\"type\":\"integer\"}"
#define YES "{\"type\":\"boolean\"}"
#define COUNTS "{\"type\":\"array\",\"items\":" COUNT "}"
#define BY_STATUS "\"counts\":{\"type\":\"object\",\"additionalProperties\":" COUNT "}"
#define LIST(members) \
  "{\"type\":\"array\",\"items\":{\"type\":\"object\",\"properties\":{" members "}}}"
#define WAITS LIST("\"queue\":" TEXT ",\"oldest_ms\":" COUNT)
#define TRENDS                                                                         \
  LIST("\"queue\":" TEXT ",\"size\":" COUNT ",\"more\":" YES ",\"direction\":" TEXT \
       ",\"per_minute\":" COUNT ",\"drain_ms\":" COUNT                                 \
       ",\"samples\":{\"type\":\"array\",\"items\":" COUNTS "}")

static void put_path(const char *path, const char *id, const char *summary, const char *response,
                     const char *content, struct buffer *out) {
  buffer_printf(out,
                ",\"%s\":{\"get\":{\"operationId\":\"%s\",\"summary\":\"%s\","
                "\"parameters\":[{\"name\":\"failed\",\"in\":\"query\",\"description\":"
                "\"Set to `false` to skip updating `attention.failed`.\",\"schema\":" YES
                "}],"
                "\"tags\":[\"overview\"],\"responses\":{\"200\":{\"description\":\"%s\","
                "\"content\":{%s}}," FAILS "}}}",
                path, id, summary, response, content);
}

/* Client generators know no NDJSON, so the same lines are also offered as plain text. */
void openapi_overview(struct buffer *out) {
  put_path("/v1/overview", "overview",
           "Get the runs that need attention, the queues and the newest runs", "The overview",
           "\"application/json\":{\"schema\":{\"$ref\":\"" SCHEMAS "overview\"}}", out);
  put_path("/v1/changes", "changes", "Stream the overview whenever it changes",
           "An endless stream with one JSON object on each line",
           "\"application/x-ndjson\":{\"schema\":{\"$ref\":\"" SCHEMAS
           "change\"}},"
           "\"text/plain\":{\"schema\":" TEXT "}",
           out);
}

void openapi_overview_schemas(struct wanted *w, struct buffer *out) {
  const struct ff_struct *page = ff_operation_find(TEXT_LIT("query_executions"))->result;
  buffer_append_c(out, ",\"overview\":{\"type\":\"object\",\"properties\":{\"attention\":{"
                       "\"type\":\"object\",\"properties\":{\"failed\":" LIST(
                           "\"kind\":" TEXT ",\"state\":" TEXT ",\"count\":" COUNT
                           ",\"last_error\":" TEXT ",\"at\":" COUNT) ",\"approvals\":" LIST(
                           "\"id\":" TEXT ",\"kind\":" TEXT ",\"name\":" TEXT ",\"question\":" TEXT
                           ",\"since\":" COUNT) ",\"lanes_without_worker\":" LIST(
                           "\"lane\":" TEXT ",\"waiting\":" COUNT ",\"oldest_ms\":" COUNT));
  buffer_append_c(out,
                  ",\"approvals_count\":" COUNT ",\"more_approvals\":" YES ",\"more_failed\":" YES);
  buffer_append_c(out, ",\"full\":" LIST("\"kind\":" TEXT ",\"name\":" TEXT ",\"used\":" COUNT
                                         ",\"limit\":" COUNT ",\"dimension\":" TEXT
                                         ",\"label\":" TEXT
                                         ",\"scope\":" TEXT ",\"per\":" TEXT ",\"room_at\":" COUNT)
                       ",\"schedules\":" LIST("\"name\":" TEXT ",\"namespace\":" TEXT
                                              ",\"reason\":" TEXT ",\"at\":" COUNT)
                       "}},\"lanes\":" LIST("\"lane\":" TEXT ",\"waiting\":" COUNT
                                            ",\"running\":" COUNT ",\"oldest_ms\":" COUNT
                                            ",\"per_minute\":" COUNTS
                                            ",\"oldest_per_minute\":" COUNTS)
                       ",\"newest\":");
  openapi_type(w, values_field(page, TEXT_LIT("executions")), out);
  buffer_append_c(out, ",\"incidents\":" LIST(
                           "\"cause\":" TEXT ",\"task\":" TEXT ",\"queue\":" TEXT ",\"limit\":" TEXT
                           ",\"error_type\":" TEXT ",\"message\":" TEXT ",\"at\":" COUNT
                           ",\"children\":" YES ",\"count\":" COUNT ",\"more\":" YES
                           ",\"needs\":" TEXT ",\"run\":" TEXT ",\"oldest_ms\":" COUNT
                           ",\"label\":" TEXT ",\"per_minute\":" COUNT)
                       ",\"partial\":{\"type\":\"array\",\"items\":" TEXT "}"
                       ",\"backlog\":{\"type\":\"object\",\"properties\":{\"tasks\":"
                       LIST("\"task\":" TEXT "," BY_STATUS) ",\"queues\":"
                       LIST("\"queue\":" TEXT "," BY_STATUS) ",\"waits\":" WAITS
                       ",\"throttled_waits\":" WAITS ",\"trends\":" TRENDS ",\"more\":" YES
                       ",\"lower_bounds\":{\"type\":\"array\",\"items\":" TEXT "}}}");
  buffer_append_c(out,
                  "},\"required\":[\"attention\",\"lanes\",\"newest\"]}"
                  ",\"change\":{\"type\":\"object\",\"properties\":{\"at\":" COUNT
                  ",\"overview\":{\"$ref\":\"" SCHEMAS "overview\"},\"error\":{\"$ref\":\"" SCHEMAS
                  "error\"}},\"required\":[\"at\"]}");
}
