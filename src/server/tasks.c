/*
 * /v1/tasks: lists the registered tasks, and pauses and resumes them.
 *
 * A task has the fields that a worker registers it with, so these routes use the product's terms.
 */
#include "base/json/json.h"
#include "flowfabric/task.h"
#include "server/endpoint.h"
#include "wire/route.h"
#include "wire/tasks.h"

enum variant { LIST_TASKS, GET_TASK, PAUSE_TASK, RESUME_TASK };
enum { PAGE_MAX = 1000 };

static enum variant variant_of(const struct connection *c) {
  return (enum variant)c->request.endpoint->variant;
}

static struct ff_str task_in_path(struct connection *c) {
  return route_param(c->request.path, text_of(c->target.ptr, c->request.path_len), TEXT_LIT("task"),
                     &c->loop->arena);
}

static void failed(struct connection *c, const struct ff_error *error) {
  struct ff_error e = *error;
  if (strcmp(e.field, "name") == 0) snprintf(e.field, sizeof e.field, "task");
  if (strcmp(e.field, "cursor") == 0) snprintf(e.field, sizeof e.field, "after");
  answer_error_as(c, wire_error_status(&e), &e);
}

/* ---- requests ---- */

static enum ff_rc read_query(struct connection *c, struct ff_list_tasks_args *args,
                             struct ff_error *e) {
  struct ff_str query = request_query(c), name, value;
  uint64_t limit = 0;
  while (route_next_query(&query, &name, &value)) {
    if (text_equal_c(name, "after")) {
      if (!route_decode(value, true, &c->loop->arena, &args->cursor))
        return error_field(e, FF_CODE_invalid_input, "after", "is not valid percent-encoded UTF-8");
    } else if (text_equal_c(name, "limit")) {
      if (!parse_u64(value, &limit) || limit < 1 || limit > PAGE_MAX)
        return error_field(e, FF_CODE_invalid_input, "limit", "must be an integer from 1 to %d",
                           PAGE_MAX);
    } else if (name.len) {
      return error_field(e, FF_CODE_invalid_input, "query",
                         "unknown parameter; use limit or after");
    }
  }
  args->limit = (uint32_t)limit;
  return FF_OK;
}

static void begin_read(struct connection *c, struct ff_str body) {
  struct ff_list_tasks_args args = FF_ARGS(list_tasks);
  struct ff_error e = {.retry_after_ms = -1};
  (void)body;
  if (variant_of(c) == GET_TASK) args.name = task_in_path(c);
  if (variant_of(c) == LIST_TASKS && read_query(c, &args, &e) != FF_OK) failed(c, &e);
  else request_call(c, &args);
}

/* The body is optional. */
static enum ff_rc read_paused_at(struct ff_str body, struct arena *arena, int64_t *paused_at,
                                 struct ff_error *e) {
  const struct json *object = NULL;
  if (!body.len) return FF_OK;
  if (!json_parse(body, arena, &object, &(struct json_error){0}) || object->type != JSON_OBJECT)
    return error_field(e, FF_CODE_invalid_input, "body", "must be a JSON object");
  for (const struct json *field = object->first; field; field = field->next) {
    if (!text_equal_c(field->key, "paused_at"))
      return error_field(e, FF_CODE_invalid_input, "body", "unknown field; use paused_at");
    if (field->type != JSON_NULL && (!json_i64(field, paused_at) || *paused_at < 0))
      return error_field(e, FF_CODE_invalid_input, "paused_at",
                         "must be a time in milliseconds since the Unix epoch");
  }
  return FF_OK;
}

static void begin_change(struct connection *c, struct ff_str body) {
  struct ff_set_task_state_args args = FF_ARGS(set_task_state);
  struct ff_error e = {.retry_after_ms = -1};
  bool resumes = variant_of(c) == RESUME_TASK;
  args.name = task_in_path(c);
  args.state = resumes ? TEXT_LIT("active") : TEXT_LIT("paused");
  if (resumes && read_paused_at(body, &c->loop->arena, &args.paused_at, &e) != FF_OK) failed(c, &e);
  else request_call(c, &args);
}

/* ---- responses ---- */

static void answered_read(struct connection *c, const struct exchange *x) {
  const struct ff_list_tasks_result *r = (const void *)x->result;
  struct buffer *body = &c->loop->scratch;
  struct ff_error e = {.retry_after_ms = -1};
  buffer_clear(body);
  if (variant_of(c) == GET_TASK && !r->tasks.count) {
    (void)error_field(&e, FF_CODE_task_not_found, "task", "no worker has registered this task");
    failed(c, &e);
    return;
  }
  if (variant_of(c) == GET_TASK) task_write(body, r, 0);
  else task_write_list(body, r);
  answer_begin(c, 200, buffer_text(body), "");
}

static void answered_change(struct connection *c, const struct exchange *x) {
  const struct ff_set_task_state_result *r = (const void *)x->result;
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  buffer_printf(body, "{\"paused\":%s,\"changed\":%s}",
                variant_of(c) == PAUSE_TASK ? "true" : "false",
                r->outcome == FF_outcome_set ? "true" : "false");
  answer_begin(c, 200, buffer_text(body), "");
}

#define READS .begin = begin_read, .answered = answered_read, .failed = failed
#define CHANGES .begin = begin_change, .answered = answered_change, .failed = failed
const struct endpoint task_endpoints[] = {
    {"GET", "/v1/tasks", "list_tasks", SCOPE_READ, ROUTE_LIMIT_C, LIST_TASKS, READS},
    {"GET", "/v1/tasks/{task}", "list_tasks", SCOPE_READ, ROUTE_LIMIT_C, GET_TASK, READS},
    {"POST", "/v1/tasks/{task}/pause", "set_task_state", SCOPE_ADMIN | SCOPE_OPERATE, ROUTE_LIMIT_C,
     PAUSE_TASK, CHANGES},
    {"POST", "/v1/tasks/{task}/resume", "set_task_state", SCOPE_ADMIN | SCOPE_OPERATE,
     ROUTE_LIMIT_C, RESUME_TASK, CHANGES},
    {.path = NULL},
};
