/*
 * /v1/tasks in the OpenAPI document (server/tasks.c).
 */
#include "wire/openapi_impl.h"

#define OF_TYPE(name, type) "\"" name "\":{\"type\":\"" type "\"}"
#define STRING(name) OF_TYPE(name, "string")
#define INTEGER(name) OF_TYPE(name, "integer")
#define BOOLEAN(name) OF_TYPE(name, "boolean")
#define OBJECT(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define ARRAY(name, items) "\"" name "\":{\"type\":\"array\",\"items\":" items "}"

#define SCHEDULE OBJECT(STRING("cron") "," STRING("zone"))
#define DEPLOYMENT OBJECT(STRING("definition") "," INTEGER("workers"))
#define BATCH OBJECT(INTEGER("size") "," INTEGER("wait_ms"))
#define TASK                                                                                    \
  OBJECT(STRING("name") "," STRING("definition") "," STRING("app") "," STRING("queue")          \
         "," BOOLEAN("paused") "," BOOLEAN("queue_paused") "," BOOLEAN("orphaned")              \
         "," STRING("queue_state") "," INTEGER("workers")                                       \
         "," INTEGER("retries") "," OF_TYPE("backoff", "object") "," INTEGER("timeout_ms")      \
         "," INTEGER("deadline_ms") "," STRING("share") "," OF_TYPE("budget", "object")         \
         "," INTEGER("retention_ms") ",\"batch\":" BATCH ",\"input_schema\":{}"                 \
         "," ARRAY("limits", "{\"type\":\"string\"}") "," ARRAY("schedules", SCHEDULE)          \
         "," ARRAY("deployments", DEPLOYMENT) "," INTEGER("registered_at")                      \
         "," INTEGER("updated_at") "," INTEGER("paused_at"))
#define TASK_PARAMETER                                                                      \
  "{\"name\":\"task\",\"in\":\"path\",\"required\":true,\"description\":\"Name of the task\"," \
  "\"schema\":{\"type\":\"string\"}}"
#define PAGE_PARAMETERS                                                                          \
  "{\"name\":\"limit\",\"in\":\"query\",\"description\":\"Page size, 1 to 1,000. The default "   \
  "is 100.\",\"schema\":{\"type\":\"integer\"}},{\"name\":\"after\",\"in\":\"query\","           \
  "\"description\":\"`next` of the previous page.\",\"schema\":{\"type\":\"string\"}}"
#define CHANGE OBJECT(BOOLEAN("paused") "," BOOLEAN("changed"))
#define SEEN_PAUSE                                                                                \
  "\"requestBody\":{\"required\":false,\"content\":{\"application/json\":{\"schema\":" OBJECT(    \
      "\"paused_at\":{\"type\":\"integer\",\"description\":\"The `paused_at` that you saw. The "  \
      "request fails if the task has been paused again since.\"}") "}}},"

static const struct task_route {
  const char *path, *method, *id, *summary, *parameters, *schema, *request;
} routes[] = {
    {"", "get", "get_tasks", "List the registered tasks", PAGE_PARAMETERS,
     OBJECT(ARRAY("tasks", TASK) "," STRING("next"))},
    {"/{task}", "get", "get_task", "Get a task with its input schema", TASK_PARAMETER, TASK},
    {"/{task}/pause", "post", "pause_task", "Pause a task", TASK_PARAMETER, CHANGE},
    {"/{task}/resume", "post", "resume_task", "Resume a task", TASK_PARAMETER, CHANGE, SEEN_PAUSE},
};

void openapi_tasks(struct buffer *out) {
  for (const struct task_route *r = routes; r < routes + ARRAY_LEN(routes); r++)
    buffer_printf(
        out,
        ",\"/v1/tasks%s\":{\"%s\":{\"operationId\":\"%s\",\"summary\":\"%s\","
        "\"tags\":[\"tasks\"],\"parameters\":[%s],%s\"responses\":{\"200\":{"
        "\"description\":\"Success\",\"content\":{\"application/json\":{\"schema\":%s}}}," FAILS
        "}}}",
        r->path, r->method, r->id, r->summary, r->parameters, r->request ? r->request : "",
        r->schema);
}
