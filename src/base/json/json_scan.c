/*
 * Validates a JSON value in one pass. It does not recurse, so depth costs one byte per level.
 */
#include "base/json/json_scan.h"

static bool skip_scalar(struct json_cursor *c, int first) {
  enum json_type type;
  return first == '"' ? json_skip_string(c) : json_skip_literal(c, &type);
}

/* Moves to the next value, past closing brackets and keys. False at the end or after a problem. */
static bool find_next_value(struct json_cursor *c, struct buffer *closers, bool first) {
  for (; closers->len && !c->problem; closers->len--, first = false) {
    char closing = closers->ptr[closers->len - 1];
    if (!json_next_item(c, closing, first)) continue;
    if (closing == ']') return true;
    (void)json_peek(c);
    return json_skip_string(c) && json_skip_colon(c);
  }
  return false;
}

static bool skip_container(struct json_cursor *c) {
  struct buffer closers = {0}; /* the closing bracket of each open array and object */
  bool opens;
  do {
    int first = json_peek(c);
    opens = first == '{' || first == '[';
    if (opens) buffer_append_char(&closers, first == '{' ? '}' : ']');
    else if (!skip_scalar(c, first)) break;
    c->at += opens;
  } while (find_next_value(c, &closers, opens));
  buffer_fini(&closers);
  return !c->problem;
}

bool json_skip_value(struct json_cursor *c, struct ff_str *value) {
  int first = json_peek(c);
  size_t from = c->at;
  if (c->problem || !(first == '{' || first == '[' ? skip_container(c) : skip_scalar(c, first)))
    return false;
  *value = text_of(c->text.ptr + from, c->at - from);
  return true;
}

bool json_scan_all(struct ff_str text, struct ff_str *value, struct json_error *error) {
  struct json_cursor c = {.text = text};
  return (json_skip_value(&c, value) && json_expect_end(&c)) || json_report(&c, error);
}

static bool start_item(struct json_cursor *c, char opening, char closing) {
  bool first = c->at == 0;
  if (first && json_peek(c) != opening) return false;
  c->at += first;
  return json_next_item(c, closing, first);
}

bool json_next_field(struct json_cursor *c, struct ff_str *key, struct ff_str *value) {
  return start_item(c, '{', '}') && json_peek(c) == '"' && json_skip_value(c, key) &&
         json_skip_colon(c) && json_skip_value(c, value);
}

bool json_next_element(struct json_cursor *c, struct ff_str *value) {
  return start_item(c, '[', ']') && json_skip_value(c, value);
}

bool json_split_object(struct ff_str text, struct ff_pair *fields, size_t capacity, size_t *count) {
  struct json_cursor c = {.text = text};
  *count = 0;
  if (json_peek(&c) != '{') return false;
  c.at++;
  for (bool first = true; json_next_item(&c, '}', first); first = false) {
    struct ff_pair field;
    if (json_peek(&c) != '"' || !json_skip_value(&c, &field.key) || !json_skip_colon(&c) ||
        !json_skip_value(&c, &field.value))
      return false;
    if (*count < capacity) fields[(*count)++] = field;
  }
  return !c.problem && json_expect_end(&c);
}
