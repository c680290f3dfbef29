/*
 * The JSON tokenizer: strings, numbers, keywords and the wording of errors.
 */
#include "base/json/json_token.h"

#include "base/eight.h"
#include "base/utf8.h"

static const char *const messages[JSON_PROBLEM_COUNT] = {
    [JSON_EXPECTED_VALUE] = "expected a value",
    [JSON_EXPECTED_STRING] = "expected a string",
    [JSON_EXPECTED_COLON] = "expected `:`",
    [JSON_EXPECTED_ARRAY_END] = "expected `,` or `]`",
    [JSON_EXPECTED_OBJECT_END] = "expected `,` or `}`",
    [JSON_EXPECTED_DIGIT] = "expected a digit",
    [JSON_EXPECTED_FRACTION] = "expected a digit after the decimal point",
    [JSON_EXPECTED_EXPONENT] = "expected a digit in the exponent",
    [JSON_EXPECTED_HEX] = "expected four hex digits after \\u",
    [JSON_LEADING_ZERO] = "a number must not have a leading zero",
    [JSON_UNTERMINATED_STRING] = "unterminated string",
    [JSON_CONTROL_CHARACTER] = "control character in a string",
    [JSON_UNKNOWN_ESCAPE] = "unknown escape sequence",
    [JSON_INVALID_UTF8] = "invalid UTF-8",
    [JSON_ESCAPED_NUL] = "a string must not contain NUL",
    [JSON_LONE_SURROGATE] = "lone surrogate",
    [JSON_DUPLICATE_KEY] = "duplicate key",
    [JSON_TOO_DEEP] = "nested too deeply",
    [JSON_TOO_MANY_FIELDS] = "too many fields in an object",
    [JSON_TRAILING_DATA] = "unexpected data after the end of the document"};

bool json_fail(struct json_cursor *c, size_t at, enum json_problem problem) {
  if (c->problem) return false;
  c->problem = problem;
  c->problem_at = c->token_at = at;
  return false;
}

bool json_report(const struct json_cursor *c, struct json_error *error) {
  if (!error) return false;
  *error = (struct json_error){.offset = c->problem_at,
                               .line = 1,
                               .column = 1,
                               .message = messages[c->problem],
                               .problem = c->problem,
                               .token_offset = c->token_at,
                               .too_deep = c->problem == JSON_TOO_DEEP};
  for (size_t i = 0; i < c->problem_at && i < c->text.len; i++) {
    unsigned char byte = (unsigned char)c->text.ptr[i];
    error->line += byte == '\n';
    error->column = byte == '\n' ? 1 : error->column + ((byte & 0xc0) != 0x80);
  }
  return false;
}

/* The next byte, even if it is white space, or -1 at the end. */
static int next_byte(const struct json_cursor *c) {
  return c->at < c->text.len ? (unsigned char)c->text.ptr[c->at] : -1;
}

static inline bool skip_text(struct json_cursor *c, struct ff_str text) {
  bool found = c->text.len - c->at >= text.len && !memcmp(c->text.ptr + c->at, text.ptr, text.len);
  if (found) c->at += text.len;
  return found;
}

/* ---- numbers and keywords ---- */

static bool is_digit(int byte) { return byte >= '0' && byte <= '9'; }

static inline bool skip_digits(struct json_cursor *c, enum json_problem if_none) {
  size_t from = c->at;
  while (is_digit(next_byte(c))) c->at++;
  return c->at > from || json_fail(c, from, if_none);
}

static bool skip_number(struct json_cursor *c) {
  if (next_byte(c) == '-') c->at++;
  if (next_byte(c) == '0') c->at++;
  else if (!skip_digits(c, JSON_EXPECTED_DIGIT)) return false;
  if (is_digit(next_byte(c))) return json_fail(c, c->at, JSON_LEADING_ZERO);
  if (next_byte(c) == '.') {
    c->at++;
    if (!skip_digits(c, JSON_EXPECTED_FRACTION)) return false;
  }
  if (next_byte(c) != 'e' && next_byte(c) != 'E') return true;
  c->at++;
  if (next_byte(c) == '+' || next_byte(c) == '-') c->at++;
  return skip_digits(c, JSON_EXPECTED_EXPONENT);
}

bool json_skip_literal(struct json_cursor *c, enum json_type *type) {
  size_t from = c->at;
  int first = next_byte(c);
  if (first == '-' || is_digit(first)) {
    *type = JSON_NUMBER;
    if (skip_number(c)) return true;
    c->token_at = from;
    return false;
  }
  if (skip_text(c, TEXT_LIT("null"))) *type = JSON_NULL;
  else if (skip_text(c, TEXT_LIT("true"))) *type = JSON_TRUE;
  else if (skip_text(c, TEXT_LIT("false"))) *type = JSON_FALSE;
  else return json_fail(c, from, JSON_EXPECTED_VALUE);
  return true;
}

/* ---- strings: `out` is where the next decoded byte goes, or NULL to only validate ---- */

static bool read_hex4(struct json_cursor *c, uint32_t *unit) {
  for (int i = 0; i < 4; i++, c->at++) {
    int digit = hex_digit_value(next_byte(c));
    if (digit < 0) return json_fail(c, c->at, JSON_EXPECTED_HEX);
    *unit = *unit << 4 | (uint32_t)digit;
  }
  return true;
}

/* Starts after the `\u`. */
static bool read_unicode_escape(struct json_cursor *c, bool allow_nul, char **out) {
  size_t from = c->at - 2;
  uint32_t point = 0, low = 0;
  if (!read_hex4(c, &point)) return false;
  if (!out) return true;
  if (point == 0 && !allow_nul) return json_fail(c, from, JSON_ESCAPED_NUL);
  if (point >= 0xd800 && point <= 0xdfff) {
    if (point < 0xdc00 && skip_text(c, TEXT_LIT("\\u")) && !read_hex4(c, &low)) return false;
    if (low < 0xdc00 || low > 0xdfff) return json_fail(c, from, JSON_LONE_SURROGATE);
    point = 0x10000 + ((point - 0xd800) << 10) + (low - 0xdc00);
  }
  *out = utf8_put(*out, point);
  return true;
}

static bool read_escape(struct json_cursor *c, bool allow_nul, char **out) {
  static const char unescaped[128] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                      ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
  size_t from = c->at++;
  int letter = next_byte(c);
  if (letter != 'u' && (letter < 0 || letter > 127 || !unescaped[letter]))
    return json_fail(c, from, JSON_UNKNOWN_ESCAPE);
  c->at++;
  if (letter == 'u') return read_unicode_escape(c, allow_nul, out);
  if (out) *(*out)++ = unescaped[letter];
  return true;
}

/* Marks the bytes that need a closer look: controls, quotes, backslashes and non-ASCII. */
static uint64_t special_bytes(uint64_t eight) {
  return eight_below(eight, ' ') | eight_equal(eight, '"') | eight_equal(eight, '\\') |
         (eight & EIGHT(0x80));
}

static inline void consume(struct json_cursor *c, size_t len, char **out) {
  if (out) *out = (char *)memcpy(*out, c->text.ptr + c->at, len) + len;
  c->at += len;
}

/* Inlined so that the validating copy has no code for decoding. */
__attribute__((always_inline)) static inline bool read_string(struct json_cursor *c, bool allow_nul,
                                                              char **out) {
  if (next_byte(c) != '"') return json_fail(c, c->at, JSON_EXPECTED_STRING);
  size_t from = c->at++;
  for (bool valid = true; valid;) {
    consume(c, eight_span(c->text.ptr + c->at, c->text.len - c->at, special_bytes), out);
    int byte = next_byte(c);
    if (byte == '"') {
      c->at++;
      return true;
    }
    if (byte == '\\') {
      valid = read_escape(c, allow_nul, out);
    } else if (byte < ' ') {
      valid = byte < 0 ? json_fail(c, from, JSON_UNTERMINATED_STRING)
                       : json_fail(c, c->at, JSON_CONTROL_CHARACTER);
    } else {
      uint32_t point;
      size_t len = utf8_step(c->text.ptr + c->at, c->text.len - c->at, &point);
      consume(c, len, out);
      valid = len || json_fail(c, c->at, JSON_INVALID_UTF8);
    }
  }
  c->token_at = from;
  return false;
}

bool json_skip_string(struct json_cursor *c) { return read_string(c, true, NULL); }

bool json_decode_string(struct json_cursor *c, bool allow_nul, char *out, size_t *len) {
  char *end = out;
  if (!read_string(c, allow_nul, &end)) return false;
  *end = '\0';
  *len = (size_t)(end - out);
  return true;
}
