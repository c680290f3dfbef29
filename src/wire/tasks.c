/*
 * See tasks.h.
 */
#include "wire/tasks.h"

#include "wire/json_writer.h"

static void write_json(struct buffer *out, const char *name, struct ff_str json) {
  if (!json.len) return;
  write_name(out, name);
  buffer_append_text(out, json);
}

static void write_bool(struct buffer *out, const char *name, bool value) {
  write_json(out, name, value ? TEXT_LIT("true") : TEXT_LIT("false"));
}

static void write_lists(struct buffer *out, const struct ff_registered_task *task) {
  const struct ff_task_definition *d = &task->current;
  write_open(out, "limits", '[');
  for (size_t i = 0; i < d->limits.count; i++) {
    write_item(out);
    json_write_text(out, d->limits.items[i]);
  }
  buffer_append_char(out, ']');
  write_open(out, "schedules", '[');
  for (size_t i = 0; i < d->schedules.count; i++) {
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "cron", d->schedules.items[i].cron);
    write_text(out, "zone", d->schedules.items[i].zone);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
  write_open(out, "deployments", '[');
  for (size_t i = 0; i < task->deployments.count; i++) {
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "definition", task->deployments.items[i].definition);
    write_number(out, "workers", task->deployments.items[i].workers);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

void task_write(struct buffer *out, const struct ff_list_tasks_result *page, size_t index) {
  const struct ff_registered_task *task = &page->tasks.items[index];
  const struct ff_task_definition *d = &task->current;
  buffer_append_char(out, '{');
  write_text(out, "name", d->name);
  write_text(out, "definition", d->definition);
  write_text(out, "app", task->app);
  write_text(out, "queue", d->lane_id);
  write_bool(out, "paused", task->paused_at != 0);
  write_bool(out, "queue_paused", task->lane_paused);
  if (index < page->queues.count) { /* an older server doesn't report them */
    write_text(out, "queue_state",
               ff_text(ff_word(FF_WORD_lane_state, page->queues.items[index].state)));
    write_name(out, "workers");
    buffer_append_u64(out, page->queues.items[index].workers);
  }
  write_bool(out, "orphaned", task->orphaned);
  write_name(out, "retries");
  buffer_append_u64(out, d->retries);
  write_json(out, "backoff", d->backoff);
  write_number(out, "timeout_ms", d->timeout_ms);
  write_number(out, "deadline_ms", d->deadline_ms);
  write_text(out, "share", d->share);
  write_json(out, "budget", d->budget);
  write_number(out, "retention_ms", d->retention_ms);
  if (d->batch_size) {
    write_open(out, "batch", '{');
    write_number(out, "size", d->batch_size);
    write_number(out, "wait_ms", d->batch_wait_ms);
    buffer_append_char(out, '}');
  }
  write_json(out, "input_schema", d->input_schema);
  write_lists(out, task);
  write_number(out, "registered_at", (uint64_t)task->registered_at);
  write_number(out, "updated_at", (uint64_t)task->updated_at);
  write_number(out, "paused_at", (uint64_t)task->paused_at);
  buffer_append_char(out, '}');
}

void task_write_list(struct buffer *out, const struct ff_list_tasks_result *r) {
  buffer_append_c(out, "{\"tasks\":[");
  for (size_t i = 0; i < r->tasks.count; i++) {
    write_item(out);
    task_write(out, r, i);
  }
  buffer_append_char(out, ']');
  write_text(out, "next", r->next_cursor);
  buffer_append_char(out, '}');
}
