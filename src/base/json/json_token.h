/*
 * The JSON tokenizer (RFC 8259). This is the only code that knows the grammar.
 *
 * Three layers use it: json_scan.h validates a value without copying it, json.h builds a tree, and
 * wire/json_reader.h fills structs. It never reads past the end of the text.
 */
#ifndef BASE_JSON_JSON_TOKEN_H
#define BASE_JSON_JSON_TOKEN_H

#include "base/base.h"

enum json_type {
  JSON_NULL,
  JSON_FALSE,
  JSON_TRUE,
  JSON_NUMBER,
  JSON_STRING,
  JSON_ARRAY,
  JSON_OBJECT
};

enum json_problem {
  JSON_NO_PROBLEM,
  JSON_EXPECTED_VALUE,
  JSON_EXPECTED_STRING,
  JSON_EXPECTED_COLON,
  JSON_EXPECTED_ARRAY_END,
  JSON_EXPECTED_OBJECT_END,
  JSON_EXPECTED_DIGIT,
  JSON_EXPECTED_FRACTION,
  JSON_EXPECTED_EXPONENT,
  JSON_EXPECTED_HEX,
  JSON_LEADING_ZERO,
  JSON_UNTERMINATED_STRING,
  JSON_CONTROL_CHARACTER,
  JSON_UNKNOWN_ESCAPE,
  JSON_INVALID_UTF8,
  JSON_ESCAPED_NUL,
  JSON_LONE_SURROGATE,
  JSON_DUPLICATE_KEY,
  JSON_TOO_DEEP,
  JSON_TOO_MANY_FIELDS,
  JSON_TRAILING_DATA,
  JSON_PROBLEM_COUNT
};

struct json_error {
  size_t offset, line, column; /* line and column start at 1, and columns count characters */
  const char *message;         /* static */
  enum json_problem problem;
  size_t token_offset; /* start of the string or number that contains the error, else `offset` */
  bool too_deep;
  struct ff_str twice; /* the duplicate key, in the arena; otherwise absent */
};

/* A position in a text. A function that returns false has recorded a problem, unless it says
 * otherwise. Only the first problem is recorded. */
struct json_cursor {
  struct ff_str text;
  size_t at;
  enum json_problem problem;
  size_t problem_at, token_at;
};

bool json_fail(struct json_cursor *, size_t at, enum json_problem);
/* Describes the recorded problem, unless `error` is NULL. Returns false. */
bool json_report(const struct json_cursor *, struct json_error *error);

/* Skips white space and returns the next byte without consuming it, or -1 at the end. */
static inline int json_peek(struct json_cursor *c) {
  for (; c->at < c->text.len; c->at++) {
    unsigned char byte = (unsigned char)c->text.ptr[c->at];
    if (byte > ' ' || (byte != ' ' && byte != '\n' && byte != '\t' && byte != '\r')) return byte;
  }
  return -1;
}

/* Moves to the next item of an array or object whose opening bracket has been consumed. Also
 * returns false, without a problem, after consuming the closing bracket. */
static inline bool json_next_item(struct json_cursor *c, char closing, bool first) {
  int next = json_peek(c);
  if (next == closing || (next == ',' && !first)) {
    c->at++;
    return next != closing;
  }
  return first ||
         json_fail(c, c->at, closing == '}' ? JSON_EXPECTED_OBJECT_END : JSON_EXPECTED_ARRAY_END);
}

static inline bool json_skip_colon(struct json_cursor *c) {
  if (json_peek(c) != ':') return json_fail(c, c->at, JSON_EXPECTED_COLON);
  c->at++;
  return true;
}

static inline bool json_expect_end(struct json_cursor *c) {
  return json_peek(c) < 0 || json_fail(c, c->at, JSON_TRAILING_DATA);
}

/* The following functions consume one token. Call json_peek first to skip white space. */

/* A number, true, false or null. */
bool json_skip_literal(struct json_cursor *, enum json_type *type) MUST_USE;
/* Does not interpret \u escapes, so it accepts NUL and lone surrogates. */
bool json_skip_string(struct json_cursor *) MUST_USE;
/* Writes the unescaped string and a NUL to `out`. That needs fewer bytes than the token has. */
bool json_decode_string(struct json_cursor *, bool allow_nul, char *out, size_t *len) MUST_USE;

#endif
