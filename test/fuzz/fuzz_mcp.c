/*
 * The messages of ff mcp, and the cutting of stored values in its results.
 *
 * Properties: a response is one line of strict JSON with either a result or an error; a read-only server never opens
 * the store for writing; any stored JSON value becomes strict JSON of a bounded size.
 */
#include "cli/mcp/mcp.h"
#include "fuzz.h"

#define CALL(tool, arguments)                                                         \
  SEED("{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"tools/call\",\"params\":{\"name\":\"" tool \
       "\",\"arguments\":" arguments "}}")

const struct ff_str fuzz_seeds[] = {
    SEED("{\"jsonrpc\":\"2.0\",\"id\":\"a\\u00e9\",\"method\":\"initialize\","
         "\"params\":{\"protocolVersion\":\"2025-06-18\"}}"),
    SEED("{\"method\":\"server/discover\",\"jsonrpc\":\"2.0\",\"id\":-1,\"params\":{\"_meta\":"
         "{\"io.modelcontextprotocol/protocolVersion\":\"2026-07-28\"}}}"),
    SEED("{\"jsonrpc\":\"2.0\",\"method\":\"notifications/initialized\"}"),
    CALL("search_runs", "{\"q\":\"a&b=%\",\"tag\":\"a=b\",\"limit\":100,\"after\":\"1_2\"}"),
    CALL("start_run", "{\"task\":\"t\",\"input\":[1e9,\"\\ud800\"],\"tags\":{\"a\":\"\\u0000\"}}"),
    CALL("signal_run", "{\"run\":\"r\",\"name\":\"n\",\"value\":{\"a\":null},\"key\":\"\"}"),
    CALL("retry_run", "{\"run\":\"r\",\"finished_at\":1,\"fresh\":true,\"from_step\":null}"),
    SEED("[{\"a\":\n\"\xc3\xa9\xf0\x9f\x98\x80\",\"a\":[[]]}, 1.5, \"\\udc00\"]"),
    {NULL, 0}};

static enum ff_rc fail_to_open(void *user, bool for_writing, struct ff_engine **engine,
                               struct ff_error *error) {
  const struct mcp_server *server = user;
  INVARIANT(server->allow_writes || !for_writing);
  *engine = NULL;
  return error_set(error, FF_CODE_unavailable, "the fuzzer has no store");
}

static const struct json *parse_line(const struct buffer *line, struct arena *arena) {
  const struct json *parsed = NULL;
  struct json_error problem;
  INVARIANT(!memchr(line->ptr, '\n', line->len) && strlen(line->ptr) == line->len);
  INVARIANT(json_parse_nul(buffer_text(line), arena, &parsed, &problem) || problem.too_deep);
  return parsed;
}

static void check_response(struct ff_str text, struct arena *arena) {
  const struct json *response = NULL;
  struct json_error problem;
  INVARIANT(json_parse_nul(text, arena, &response, &problem) && json_member(response, "id"));
  INVARIANT(!json_member(response, "result") != !json_member(response, "error"));
}

static void check_message(struct ff_str message, bool allow_writes, struct arena *arena) {
  struct mcp_server server = {.allow_writes = allow_writes, .open = fail_to_open, .user = &server};
  struct buffer out;
  buffer_init(&out);
  mcp_handle_message(&server, message, &out);
  struct json_cursor batch = {.text = buffer_text(&out)};
  if (out.len) INVARIANT(parse_line(&out, arena));
  if (out.len && out.ptr[0] != '[') check_response(batch.text, arena);
  else
    for (struct ff_str item; json_next_element(&batch, &item);) check_response(item, arena);
  buffer_fini(&out);
}

static void check_stored_value(struct ff_str value, size_t value_max, struct arena *arena) {
  struct buffer out;
  buffer_init(&out);
  (void)mcp_shorten(&out,
                    arena_printf(arena, "{\"runs\":[{\"input\":" TEXT_FMT "},7]}", TEXT_ARG(value)),
                    value_max);
  (void)parse_line(&out, arena);
  INVARIANT(out.len <= 6 * value_max + 120);
  buffer_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_str input = text_of((const char *)data, size), value;
  struct arena arena;
  arena_init(&arena);
  check_message(input, false, &arena);
  check_message(input, true, &arena);
  if (json_scan_all(input, &value, NULL))
    for (size_t value_max = 8; value_max <= 512; value_max *= 4)
      check_stored_value(value, value_max, &arena);
  arena_fini(&arena);
  return 0;
}
