/*
 * The subscriptions of tasks: see subscriptions.h.
 */
#include "op/publish/subscriptions.h"

#include "op/publish/event.h"
#include "op/task/lines.h"

enum { NAMES_MAX = 16 };

static enum ff_rc add_lines(struct ff_strs names, const char *field, struct arena *arena,
                            struct ff_str *lines, struct ff_error *e) {
  if (names.count > NAMES_MAX)
    return error_field(e, FF_CODE_invalid_input, field, "must list at most %d events, got %zu",
                       NAMES_MAX, names.count);
  for (size_t i = 0; i < names.count; i++) {
    TRY(event_check_name(names.items[i], field, e));
    struct ff_str line = arena_printf(arena, "%s\t" TEXT_FMT, field, TEXT_ARG(names.items[i]));
    *lines = lines_prepend(arena, *lines, line);
  }
  return FF_OK;
}

enum ff_rc subscriptions_parse(const struct ff_task_options *options, struct arena *arena,
                               struct ff_str *lines, struct ff_error *e) {
  TRY(add_lines(options->on, "on", arena, lines, e));
  return add_lines(options->cancel_on, "cancel_on", arena, lines, e);
}

static struct ff_str with_membership(struct arena *arena, struct ff_str tasks, struct ff_str task,
                                     bool is_member) {
  struct ff_strs before = lines_split(arena, tasks);
  struct ff_str *after = ARENA_ARRAY(arena, struct ff_str, before.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < before.count; i++)
    if (!text_equal(before.items[i], task)) after[count++] = before.items[i];
  if (is_member) after[count++] = task;
  return lines_join(arena, (struct ff_strs){after, count});
}

static enum ff_rc set_subscribed(struct tx *tx, struct ff_str task, struct ff_str line,
                                 bool is_subscribed) {
  struct ff_pair parts = line_pair(line);
  struct event_subscription key = {.name = parts.value};
  const struct event_subscription *stored = NULL;
  TRY(tx_get_event_subscription(tx, &key, &stored));
  if (!stored && !is_subscribed) return FF_OK;
  struct event_subscription *s =
      stored ? tx_edit_event_subscription(tx, stored) : tx_insert_event_subscription(tx, &key);
  struct ff_str *tasks = text_equal_c(parts.key, "on") ? &s->starts : &s->cancels;
  *tasks = with_membership(tx_arena(tx), *tasks, task, is_subscribed);
  if (!s->starts.len && !s->cancels.len) tx_delete_event_subscription(tx, s);
  return FF_OK;
}

enum ff_rc subscriptions_follow(struct tx *tx, struct registered_task *task, struct ff_str wanted) {
  enum ff_rc worst = FF_OK;
  struct ff_str line;
  for (struct ff_str rest = wanted; lines_next(&rest, &line);)
    if (!lines_contain(task->subscriptions, line))
      tx_note(set_subscribed(tx, task->name, line, true), &worst);
  for (struct ff_str rest = task->subscriptions; lines_next(&rest, &line);)
    if (!lines_contain(wanted, line)) tx_note(set_subscribed(tx, task->name, line, false), &worst);
  task->subscriptions = wanted;
  return worst;
}
