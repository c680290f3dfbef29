/*
 * Strict JSON in, JSON out. Numbers keep their text; duplicate keys, bad UTF-8, depth > 64,
 * trailing bytes and NUL are errors.
 */
#ifndef BASE_JSON_JSON_H
#define BASE_JSON_JSON_H

#include "base/json/json_token.h"

/* One value of a parsed document. Everything lives in the arena given to json_parse. */
struct json {
  enum json_type type;
  struct ff_str key;  /* of an object member, else absent */
  struct ff_str text; /* the value of a string, unescaped; the digits of a number as written */
  const struct json *first; /* first element or member */
  const struct json *next;  /* next sibling */
  size_t count;             /* elements or members */
  size_t offset;            /* where it starts in the text */
  size_t key_offset;        /* where its key starts */
};

#define JSON_DEPTH_MAX 64

struct json_options {
  bool allow_nul, allow_duplicate_keys;
  /* Tighter limits, or 0. Unlike JSON_DEPTH_MAX, max_levels counts a scalar as a level. With
   * max_fields, a duplicate is reported at its key and before any later error. */
  uint16_t max_levels, max_fields;
};

/* The error may be NULL. */
bool json_parse_with(struct ff_str text, struct json_options, struct arena *arena,
                     const struct json **out, struct json_error *error) MUST_USE;
bool json_parse(struct ff_str text, struct arena *arena, const struct json **out,
                struct json_error *error) MUST_USE;
/* The same, but texts may hold NUL: for callers whose readers judge each of them, and name it. */
bool json_parse_nul(struct ff_str text, struct arena *arena, const struct json **out,
                    struct json_error *error) MUST_USE;
/* The same, and a key may stand twice in an object; every member is kept, the last one counts. */
bool json_parse_last_wins(struct ff_str text, struct arena *arena, const struct json **out,
                          struct json_error *error) MUST_USE;
/* NULL when there is no such member (or value is not an object). */
const struct json *json_member(const struct json *object, const char *name);
/* Exact integers only: false for 1.0, 1e3, out of range, or when value is not a number. */
bool json_u64(const struct json *value, uint64_t *out) MUST_USE;
bool json_i64(const struct json *value, int64_t *out) MUST_USE;
/* Any JSON number that is finite as a double. */
bool json_double(const struct json *value, double *out) MUST_USE;

/* Appends a quoted, escaped string. Control characters become \u00xx; everything else is copied. */
void json_write_text(struct buffer *out, struct ff_str text);
/* Appends the compact form of a parsed value. */
void json_write(struct buffer *out, const struct json *value);
/* Appends a parsed field to the object that `out` starts with, after a comma if necessary. */
void json_append_field(struct buffer *out, const struct json *field);
/* For qsort on pointers to fields: by key, and then in the order in which they were written. */
int json_compare_fields(const void *a, const void *b);

#endif
