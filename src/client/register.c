/*
 * The JSON of /v1/worker/register, for the fields that the C runtime uses.
 */
#include "client/impl.h"
#include "wire/json_writer.h"
#include "wire/worker.h"

#include "base/json/json_scan.h"

static void write_names(struct buffer *out, const char *field, struct ff_strs names) {
  write_open(out, field, '[');
  for (size_t i = 0; i < names.count; i++) {
    write_item(out);
    json_write_text(out, names.items[i]);
  }
  buffer_append_char(out, ']');
}

static void write_task(struct buffer *out, const struct ff_register_tasks_args *args, size_t i) {
  const struct ff_task_definition *task = &args->tasks.items[i];
  struct ff_str backoff;
  write_item(out);
  buffer_append_char(out, '{');
  write_text(out, "name", task->name);
  write_text(out, "queue", task->lane_id);
  write_number(out, "retries", task->retries);
  write_number(out, "timeout_ms", task->timeout_ms);
  write_number(out, "deadline_ms", task->deadline_ms);
  write_names(out, "limits", task->limits);
  write_flag(out, "after_failure", args->options.items[i].after_failure);
  if (task->backoff.len && json_scan_all(task->backoff, &backoff, NULL)) {
    write_name(out, "backoff");
    buffer_append_text(out, backoff);
  } else {
    write_text(out, "backoff",
               task->backoff); /* the server rejects a string, and names the field */
  }
  if (task->schedules.count) {
    buffer_append_c(out, ",\"schedules\":[{\"cron\":");
    json_write_text(out, task->schedules.items->cron);
    buffer_append_c(out, "}]");
  }
  buffer_append_char(out, '}');
}

void registration_write(const struct ff_register_tasks_args *args, struct buffer *out) {
  buffer_append_char(out, '{');
  write_number(out, "protocol", WORKER_PROTOCOL_VERSION);
  write_text(out, "worker", args->worker_instance_id);
  write_text(out, "host", args->host);
  write_number(out, "pid", args->pid);
  write_text(out, "sdk", args->sdk);
  write_number(out, "slots", args->slots);
  write_number(out, "lease_ms", args->liveness_ttl_ms);
  write_text(out, "machine", args->machine);
  write_text(out, "process_start", args->process_start);
  write_names(out, "queues", args->lanes);
  write_names(out, "features", args->features);
  write_open(out, "tasks", '[');
  for (size_t i = 0; i < args->tasks.count; i++) write_task(out, args, i);
  buffer_append_c(out, "]}");
}

static struct ff_str string_of(const struct json *value) {
  return value && value->type == JSON_STRING ? value->text : TEXT_LIT("");
}

bool registration_read(struct ff_str body, struct arena *arena,
                       struct ff_register_tasks_result *out) {
  const struct json *root = NULL;
  if (!json_parse(body, arena, &root, NULL)) return false;
  const struct json *warnings = json_member(root, "warnings");
  const struct json *neighbors = json_member(root, "neighbors");
  if (!warnings || !neighbors) return false;
  struct ff_str *messages = ARENA_ARRAY(arena, struct ff_str, warnings->count + 1);
  struct ff_neighbor *workers = ARENA_ARRAY(arena, struct ff_neighbor, neighbors->count + 1);
  out->warnings.items = messages;
  out->neighbors.items = workers;
  for (const struct json *item = warnings->first; item; item = item->next)
    messages[out->warnings.count++] = string_of(item);
  for (const struct json *item = neighbors->first; item; item = item->next) {
    const struct json *field = json_member(item, "pid");
    uint64_t pid = 0;
    if (!field || !json_u64(field, &pid) || pid > UINT32_MAX) continue;
    workers[out->neighbors.count++] =
        (struct ff_neighbor){string_of(json_member(item, "worker")), (uint32_t)pid,
                             string_of(json_member(item, "process_start"))};
  }
  return true;
}
