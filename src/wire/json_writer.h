/*
 * Appends the fields of a JSON object, and omits those that are empty, false or zero.
 *
 * The buffer must end with `{` or with the previous field. Names must need no escaping.
 */
#ifndef WIRE_JSON_WRITER_H
#define WIRE_JSON_WRITER_H

#include "base/json/json.h"

/* Appends the name and its colon. The caller appends the value. */
static inline void write_name(struct buffer *out, const char *name) {
  size_t len = strlen(name);
  bool first = out->ptr[out->len - 1] == '{';
  char *at = buffer_extend(out, len + 3 + !first);
  if (!first) *at++ = ',';
  *at++ = '"';
  memcpy(at, name, len);      /* NOLINT(bugprone-not-null-terminated-result) */
  memcpy(at + len, "\":", 2); /* NOLINT(bugprone-not-null-terminated-result) */
}

static inline void write_text(struct buffer *out, const char *name, struct ff_str text) {
  if (!text.len) return;
  write_name(out, name);
  json_write_text(out, text);
}

static inline void write_number(struct buffer *out, const char *name, uint64_t number) {
  if (!number) return;
  write_name(out, name);
  buffer_append_u64(out, number);
}

static inline void write_flag(struct buffer *out, const char *name, bool flag) {
  if (!flag) return;
  write_name(out, name);
  buffer_append_c(out, "true");
}

/* Opens an object or array as the value of a field. */
static inline void write_open(struct buffer *out, const char *name, char bracket) {
  write_name(out, name);
  buffer_append_char(out, bracket);
}

/* Appends the comma before any item of an array but the first. */
static inline void write_item(struct buffer *out) {
  if (out->ptr[out->len - 1] != '[') buffer_append_char(out, ',');
}

static inline void write_tags(struct buffer *out, struct ff_pairs tags) {
  if (!tags.count) return;
  write_open(out, "tags", '{');
  for (size_t i = 0; i < tags.count; i++) {
    if (i) buffer_append_char(out, ',');
    json_write_text(out, tags.items[i].key);
    buffer_append_char(out, ':');
    json_write_text(out, tags.items[i].value);
  }
  buffer_append_char(out, '}');
}

#endif
