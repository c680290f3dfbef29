/*
 * See worker_options.h.
 */
#include "op/task/worker_options.h"

#include "base/json/json.h"
#include "op/execution/task_and_queue.h"

enum { OPTION_MAX_BYTES = 4096 };

static const struct option {
  const char *name;
  enum option_type { OPTION_TEXT, OPTION_U8, OPTION_U32, OPTION_U64 } type;
  size_t definition_offset, task_offset;
} options[] = {
#define ROW(type, name, flags, words)                            \
  {#name, OPTION_##type, offsetof(struct task_definition, name), \
   offsetof(struct registered_task, name)},
    RECORD_TASK_WORKER_OPTIONS(ROW)
#undef ROW
        {NULL}};

enum ff_rc worker_options_check(const struct task_definition *definition, struct ff_error *e) {
  for (const struct option *option = options; option->name; option++) {
    const void *value = (const char *)definition + option->definition_offset;
    if (option->type == OPTION_TEXT)
      TRY(text_check(*(const struct ff_str *)value, option->name, OPTION_MAX_BYTES, e));
  }
  return FF_OK;
}

static void write_if_set(enum option_type type, const void *value, struct buffer *out) {
  const struct ff_str *text = value;
  if (type == OPTION_TEXT && text->len) json_write_text(out, *text);
  if (type == OPTION_U8 && *(const uint8_t *)value) buffer_append_c(out, "true");
  if (type == OPTION_U32 && *(const uint32_t *)value)
    buffer_append_u64(out, *(const uint32_t *)value);
  if (type == OPTION_U64 && *(const uint64_t *)value)
    buffer_append_u64(out, *(const uint64_t *)value);
}

/* `record` is a registered_task if is_task is set, and otherwise a task_definition. */
static struct ff_pairs list_options(const void *record, bool is_task, struct arena *arena) {
  struct ff_pair *items = ARENA_ARRAY(arena, struct ff_pair, ARRAY_LEN(options));
  struct buffer json;
  size_t count = 0;
  buffer_init(&json);
  for (const struct option *option = options; option->name; option++) {
    size_t offset = is_task ? option->task_offset : option->definition_offset;
    buffer_clear(&json);
    write_if_set(option->type, (const char *)record + offset, &json);
    if (json.len)
      items[count++] =
          (struct ff_pair){ff_text(option->name), arena_text(arena, buffer_text(&json))};
  }
  buffer_fini(&json);
  return (struct ff_pairs){items, count};
}

struct ff_pairs worker_options_of(const struct task_definition *definition, struct arena *arena) {
  return list_options(definition, false, arena);
}

enum ff_rc worker_options_view(struct tx *tx, struct ff_str task, struct ff_pairs *out) {
  const struct registered_task *stored = NULL;
  if (options->name) TRY(task_find(tx, task, &stored));
  if (stored) *out = list_options(stored, true, tx_arena(tx));
  return FF_OK;
}
