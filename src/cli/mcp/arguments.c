/*
 * Checks the arguments of a call against its tool's parameters, before the store is opened.
 *
 * Arguments that /v1/runs also takes are then passed to its parser, so they mean the same in both places.
 */
#include "cli/mcp/mcp.h"

#include <inttypes.h>

enum { SHOWN_MAX = 60 };

static int find_parameter(const struct mcp_tool *tool, struct ff_str name) {
  for (int i = 0; tool->parameters[i].name; i++)
    if (text_equal_c(name, tool->parameters[i].name)) return i;
  return -1;
}

static struct ff_str value_of(const struct mcp_call *call, const char *name) {
  int index = find_parameter(call->tool, ff_text(name));
  return index < 0 ? text_of(NULL, 0) : call->values[index];
}

struct ff_str mcp_string(const struct mcp_call *call, const char *name) {
  return mcp_decode_string(value_of(call, name), call->arena);
}

int64_t mcp_integer(const struct mcp_call *call, const char *name, int64_t otherwise) {
  struct ff_str value = value_of(call, name);
  int64_t number;
  return value.ptr && parse_i64(value, &number) ? number : otherwise;
}

static struct ff_str shown(struct ff_str json) {
  return text_of(json.ptr, json.len < SHOWN_MAX ? json.len : SHOWN_MAX);
}

static enum ff_rc reject_unknown(struct mcp_call *call, struct ff_str name) {
  struct ff_str valid = ff_text(call->tool->parameters[0].name);
  for (const struct mcp_parameter *p = call->tool->parameters + 1; p->name; p++)
    valid = arena_printf(call->arena, TEXT_FMT ", %s", TEXT_ARG(valid), p->name);
  return error_set(&call->error, FF_CODE_invalid_input,
                   "unknown argument " TEXT_FMT "; valid arguments are " TEXT_FMT,
                   TEXT_ARG(shown(name)), TEXT_ARG(valid));
}

static enum ff_rc check_value(struct mcp_call *call, const struct mcp_parameter *p,
                              struct ff_str value) {
  const char *expected = NULL;
  int64_t number;
  if (p->type == MCP_STRING && !mcp_decode_string(value, call->arena).ptr) expected = "a string";
  if (p->type == MCP_OBJECT && value.ptr[0] != '{') expected = "an object";
  if (p->type == MCP_BOOLEAN && value.ptr[0] != 't' && value.ptr[0] != 'f')
    expected = "true or false";
  if (p->type == MCP_INTEGER &&
      (!parse_i64(value, &number) || number < p->minimum || number > p->maximum))
    expected =
        arena_printf(call->arena, "an integer from %" PRId64 " to %" PRId64, p->minimum, p->maximum)
            .ptr;
  if (!expected) return FF_OK;
  return error_field(&call->error, FF_CODE_invalid_input, p->name, "expected %s, got " TEXT_FMT,
                     expected, TEXT_ARG(shown(value)));
}

static enum ff_rc read_values(struct mcp_call *call, struct ff_str arguments) {
  const struct mcp_parameter *parameters = call->tool->parameters;
  struct ff_str name, value;
  for (struct json_cursor c = {.text = arguments}; json_next_field(&c, &name, &value);) {
    int index = find_parameter(call->tool, mcp_decode_string(name, call->arena));
    if (index < 0) return reject_unknown(call, name);
    const struct mcp_parameter *p = &parameters[index];
    if (call->values[index].ptr)
      return error_field(&call->error, FF_CODE_invalid_input, p->name, "appears more than once");
    /* Models often fill optional arguments with null or an empty string. */
    if (p->type != MCP_ANY && text_equal_c(value, "null")) continue;
    if (p->type == MCP_STRING && text_equal_c(value, "\"\"")) continue;
    TRY(check_value(call, p, value));
    call->values[index] = value;
  }
  for (int i = 0; parameters[i].name; i++)
    if (parameters[i].required && !call->values[i].ptr)
      return error_field(&call->error, FF_CODE_invalid_input, parameters[i].name, "is required");
  return FF_OK;
}

static void append_to_query(struct buffer *query, const char *name, struct ff_str text) {
  buffer_printf(query, "&%s=", name);
  for (size_t i = 0; i < text.len; i++) buffer_printf(query, "%%%02x", (uint8_t)text.ptr[i]);
}

static enum ff_rc read_request(struct mcp_call *call) {
  const struct run_route *route = call->tool->route;
  const struct run_member *member;
  struct buffer query, fields;
  struct ff_str body = {NULL, 0};
  int status;
  buffer_init(&query);
  buffer_init(&fields);
  for (size_t at = 0; (member = run_member_next(route, &at));) {
    const char *name = arena_text(call->arena, run_member_name(member)).ptr;
    struct ff_str value = value_of(call, name);
    if (!value.ptr) continue;
    if (member->place == RUN_ALL) body = value;
    else if (member->place == RUN_BODY)
      buffer_printf(&fields, "%s\"%s\":" TEXT_FMT, fields.len ? "," : "", name, TEXT_ARG(value));
    else append_to_query(&query, name, value.ptr[0] == '"' ? mcp_string(call, name) : value);
  }
  if (fields.len) body = arena_printf(call->arena, "{%s}", fields.ptr);
  /* The path keeps its placeholders, because the tools set the run and a signal's name themselves. */
  bool is_valid =
      run_request_read(route, ff_text(route->path), arena_text(call->arena, buffer_text(&query)),
                       body, call->arena, &call->request, &status, &call->error);
  buffer_fini(&query);
  buffer_fini(&fields);
  /* As FF_ARGS does, because a call must state the size of its result. */
  const struct ff_operation *op = ff_operation_find(ff_text(route->op));
  uint32_t sizes = (uint32_t)(op->args->size | op->result->size << 16);
  memcpy(call->request.args, &sizes, sizeof sizes);
  return is_valid ? FF_OK : FF_VALIDATION;
}

enum ff_rc mcp_read_arguments(struct mcp_call *call, struct ff_str arguments) {
  TRY(read_values(call, arguments));
  call->page = (uint32_t)mcp_integer(call, "limit", call->tool->page);
  return call->tool->route ? read_request(call) : FF_OK;
}
