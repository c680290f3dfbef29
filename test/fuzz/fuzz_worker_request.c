/*
 * The parser of the worker protocol on any bytes. It agrees with json_scan about what is JSON, its
 * errors are UTF-8, and the response to a batch is JSON with one result for each command.
 */
#include "fuzz.h"

#include "base/json/json_scan.h"
#include "wire/lease_text.h"
#include "wire/worker.h"

#define LEASE                                                                                     \
  "\"AQMHAAGisjdCoXAAgZTTqEBoVYwAAAAAAaKyN0KhcACBlNOoQGhVjAEAAAAAAAAAAaKyN0KhcACBlNOoQGhVjJg6AAAA" \
  "AAAA\""

const struct ff_str fuzz_seeds[] = {
    SEED("{\"protocol\":1,\"worker\":\"w\",\"lease_ms\":5,\"tasks\":[{\"name\":\"a\\u00e9\","
         "\"batch\":{\"size\":2},\"backoff\":{\"type\":\"fixed\"},"
         "\"schedules\":[{\"cron\":\"x\"}]}],\"limits\":[{\"name\":\"l\",\"running\":2}]}"),
    SEED("{\"worker\":\"w\",\"request_id\":\"c1\",\"max\":9,\"lease_ms\":5,"
         "\"queues\":[\"a\",\"b\"],\"idle\":true,\"wait_ms\":null}"),
    SEED("{\"worker\":\"w\",\"commands\":[{\"type\":\"save_step\",\"lease\":" LEASE
         ",\"name\":\"s\",\"value\":{\"a\":[1e9,null]}},7,{\"type\":\"finish\",\"lease\":" LEASE
         ",\"error\":{\"type\":\"E\",\"details\":[]},\"unused\":[{\"name\":\"s\"}]}],"
         "\"claim\":{\"lease_ms\":5}}"),
    SEED("{\"worker\":\"w\",\"commands\":[{\"type\":\"start_child\",\"lease\":" LEASE
         ",\"name\":\"c\",\"task\":\"t\",\"tags\":{\"a\":\"b\"}},"
         "{\"type\":\"emit\",\"lease\":" LEASE ",\"values\":[1,\"x\"]},"
         "{\"type\":\"wait\",\"lease\":" LEASE ",\"name\":\"\",\"until\":-1}]}"),
    SEED("{\"runs\":[{\"lease\":" LEASE ",\"after\":3,\"retrying\":[{\"name\":\"s\"}]}]}"),
    SEED("{\"worker\":\"w\",\"leases\":[" LEASE "," LEASE "]}"),
    SEED("{\"lease\":" LEASE ",\"after\":0}"),
    {NULL, 0}};

static void check_lease(const struct ff_handle *handle) {
  struct buffer text;
  struct ff_handle again;
  buffer_init(&text);
  lease_text_write(handle, &text);
  INVARIANT(lease_text_parse(buffer_text(&text), &again));
  INVARIANT(memcmp(handle, &again, sizeof again) == 0);
  buffer_fini(&text);
}

static struct ff_bytes value_of(const struct command *command) {
  switch (command->type) {
    case FF_command_type_save_step: return command->save_step.value;
    case FF_command_type_start_child: return command->start_child.input;
    case FF_command_type_reply: return command->reply.value;
    case FF_command_type_expose: return command->expose.value;
    case FF_command_type_finish: return command->finish.value;
    case FF_command_type_continue_as_new: return command->continue_as_new.input;
    default: return (struct ff_bytes){NULL, 0};
  }
}

static void check_batch(const struct worker_request *request, struct ff_str body,
                        struct arena *arena) {
  struct command_list commands = request->args.worker_commands.commands;
  struct command_slot *results = arena_zalloc(arena, (commands.count + 1) * sizeof *results);
  struct worker_commands_result result = {.results = {results, commands.count}};
  const struct json *sent = NULL, *response = NULL;
  struct json_error problem;
  struct buffer out;
  for (size_t i = 0; i < commands.count; i++) {
    struct ff_bytes bytes = value_of(&commands.items[i]);
    struct ff_str value = {bytes.ptr, bytes.len}, scanned;
    INVARIANT(commands.items[i].type && commands.items[i].type < FF_command_type_COUNT);
    INVARIANT(!value.ptr || (json_scan_all(value, &scanned, NULL) && scanned.len == value.len));
    check_lease(&commands.items[i].handle);
  }
  buffer_init(&out);
  worker_response_write(WORKER_COMMANDS, &result, buffer_text(request->notes), request->claims,
                        &out);
  INVARIANT(json_parse(buffer_text(&out), arena, &response, &problem));
  if (json_parse(body, arena, &sent, &problem) && json_member(sent, "commands"))
    INVARIANT(json_member(sent, "commands")->count == json_member(response, "results")->count);
  buffer_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_str body = text_of((const char *)data, size), value;
  bool is_json = json_scan_all(body, &value, NULL);
  for (int route = 0; route < WORKER_ROUTES; route++) {
    struct arena arena;
    struct buffer notes;
    struct worker_request request = {.notes = &notes};
    struct ff_error e = {0};
    arena_init(&arena);
    buffer_init(&notes);
    enum read_outcome outcome = worker_request_read(route, body, &arena, &request, &e);
    INVARIANT((outcome != READ_NOT_JSON) == is_json);
    if (outcome != READ_OK)
      INVARIANT(e.code == FF_CODE_invalid_input && e.detail[0] && text_is_utf8(ff_text(e.detail)) &&
                text_is_utf8(ff_text(e.field)));
    else if (route == WORKER_COMMANDS) check_batch(&request, body, &arena);
    buffer_fini(&notes);
    arena_fini(&arena);
  }
  return 0;
}
