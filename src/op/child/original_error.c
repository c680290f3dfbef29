/*
 * See original_error.h.
 */
#include "op/child/original_error.h"

#include <ctype.h>

#define STEP_FAILED "StepFailed"

static struct ff_str from(struct ff_str t, size_t at) { return text_of(t.ptr + at, t.len - at); }

/* If the text starts with a qualified class name, returns its last part and sets *rest to the message after it. */
static struct ff_str leading_class(struct ff_str t, struct ff_str *rest) {
  size_t start = 0, end = 0;
  for (; end < t.len; end++) {
    unsigned char c = (unsigned char)t.ptr[end];
    if (c == '.') start = end + 1;
    else if (!isalnum(c) && c < 0x80 && c != '_' && c != '<' && c != '>') break;
  }
  if (!end || isdigit((unsigned char)t.ptr[0])) return TEXT_LIT("");
  *rest = from(t, end);
  if (text_starts_with(*rest, ": ")) *rest = from(*rest, 2);
  else if (rest->len && rest->ptr[0] != '\n') return TEXT_LIT("");
  return text_of(t.ptr + start, end - start);
}

/* Skips the step's name, which ends at the first colon that a class name follows. */
static bool unwrap(struct ff_str *type, struct ff_str *message) {
  struct ff_str rest;
  for (size_t at = 0; at < message->len && message->ptr[at] != '\n'; at++) {
    if (!text_starts_with(from(*message, at), ": ")) continue;
    struct ff_str inner = leading_class(from(*message, at + 2), &rest);
    if (!inner.len) continue;
    *type = inner;
    *message = rest;
    return true;
  }
  return false;
}

static struct ff_str without_stack(struct ff_str t) {
  static const char *const starts[] = {"\n  File \"", "\n    at ",
                                       "\ncaused by: ", "\nwhile handling: ", "\nalso: "};
  for (size_t at = 0; at < t.len; at++)
    for (size_t i = 0; t.ptr[at] == '\n' && i < ARRAY_LEN(starts); i++)
      if (text_starts_with(from(t, at), starts[i])) return text_of(t.ptr, at);
  return t;
}

struct original_error original_error(struct ff_str type, struct ff_str message) {
  struct ff_str rest;
  if (type.len && text_equal(leading_class(message, &rest), type)) {
    message = rest;
    while (text_equal_c(type, STEP_FAILED) && unwrap(&type, &message)) continue;
  }
  return (struct original_error){type, without_stack(message)};
}
