/*
 * See inbox.h.
 */
#include "op/step/inbox.h"

#include "base/json/json.h"

static void write_names(struct buffer *out, struct ff_strs names) {
  for (size_t i = 0; i < names.count; i++) {
    if (i) buffer_append_char(out, ',');
    json_write_text(out, names.items[i]);
  }
}

static struct ff_str move_to_arena(struct arena *arena, struct buffer *out) {
  struct ff_str text = arena_text(arena, buffer_text(out));
  buffer_fini(out);
  return text;
}

struct ff_str inbox_encode(struct arena *arena, struct ff_strs signals, struct ff_strs requests) {
  struct buffer out;
  buffer_init(&out);
  buffer_append_c(&out, "{\"signals\":[");
  write_names(&out, signals);
  buffer_append_c(&out, "],\"requests\":[");
  write_names(&out, requests);
  buffer_append_c(&out, "]}");
  return move_to_arena(arena, &out);
}

struct message_names wait_names(struct arena *arena, const struct step *s) {
  const struct json *lists = NULL;
  size_t capacity = 1, count = 0;
  if (!s->inbox.len || !json_parse(s->inbox, arena, &lists, NULL)) {
    struct message_name only = step_message_name(s);
    return (struct message_names){arena_copy(arena, &only, sizeof only), 1};
  }
  for (const struct json *list = lists->first; list; list = list->next) capacity += list->count;
  struct message_name *names = ARENA_ARRAY(arena, struct message_name, capacity);
  for (const struct json *list = lists->first; list; list = list->next)
    for (const struct json *name = list->first; name; name = name->next)
      if (name->type == JSON_STRING)
        names[count++] = (struct message_name){name->text, text_equal_c(list->key, "requests")};
  return (struct message_names){names, count};
}

bool wait_accepts(struct arena *arena, const struct step *s, struct message_name name) {
  if (!s->inbox.len) return message_name_equal(step_message_name(s), name);
  struct message_names names = wait_names(arena, s);
  for (size_t i = 0; i < names.count; i++)
    if (message_name_equal(names.items[i], name)) return true;
  return false;
}

void inbox_set_label(struct arena *arena, struct step *s) {
  struct message_names names = wait_names(arena, s);
  struct buffer out;
  buffer_init(&out);
  for (size_t i = 0; i < names.count; i++)
    buffer_printf(&out, "%s%s" TEXT_FMT, i ? " | " : "",
                  names.items[i].is_request ? "request " : "", TEXT_ARG(names.items[i].text));
  s->signal = move_to_arena(arena, &out);
  s->takes_request = false;
}

struct ff_str inbox_explain(struct arena *arena, const struct step *s) {
  struct message_names names = wait_names(arena, s);
  struct buffer out;
  buffer_init(&out);
  buffer_append_c(&out, "waiting for ");
  for (size_t i = 0; i < names.count; i++) {
    struct message_name name = names.items[i];
    if (i) buffer_append_c(&out, i + 1 == names.count ? " or " : ", ");
    if (!i || name.is_request != names.items[i - 1].is_request)
      buffer_append_c(&out, name.is_request ? "request " : "signal ");
    buffer_printf(&out, "\"" TEXT_FMT "\"", TEXT_ARG(name.text));
  }
  return move_to_arena(arena, &out);
}
