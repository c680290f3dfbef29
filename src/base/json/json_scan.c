/*
 * One pass over a value, without recursion: what is open stands in a buffer, an octet for each.
 */
#include "base/json/json_scan.h"

#include "base/eight.h"
#include "base/utf8.h"

struct scan {
  struct ff_str text;
  size_t pos;
  struct buffer open; /* `{` or `[` of each that has not ended */
  const char *problem;
  size_t problem_at;
};

static bool fail_at(struct scan *s, size_t at, const char *problem) {
  s->problem = problem;
  s->problem_at = at;
  return false;
}

static bool fail(struct scan *s, const char *problem) { return fail_at(s, s->pos, problem); }

/* The next octet, -1 at the end. */
static int peek(const struct scan *s) {
  return s->pos < s->text.len ? (unsigned char)s->text.ptr[s->pos] : -1;
}

size_t json_skip_blanks(struct ff_str text, size_t at) {
  while (at < text.len && (text.ptr[at] == ' ' || text.ptr[at] == '\n' || text.ptr[at] == '\t' ||
                           text.ptr[at] == '\r'))
    at++;
  return at;
}

static void skip_blanks(struct scan *s) { s->pos = json_skip_blanks(s->text, s->pos); }

/* ---- scalars ---- */

static bool is_digit(int c) { return c >= '0' && c <= '9'; }

static bool skip_digits(struct scan *s, const char *problem) {
  if (!is_digit(peek(s))) return fail(s, problem);
  while (is_digit(peek(s))) s->pos++;
  return true;
}

static bool skip_number(struct scan *s) {
  if (peek(s) == '-') s->pos++;
  if (peek(s) == '0') s->pos++;
  else if (!skip_digits(s, "expected a digit")) return false;
  if (is_digit(peek(s))) return fail(s, "a number must not have a leading zero");
  if (peek(s) == '.') {
    s->pos++;
    if (!skip_digits(s, "expected a digit after the decimal point")) return false;
  }
  if (peek(s) != 'e' && peek(s) != 'E') return true;
  s->pos++;
  if (peek(s) == '+' || peek(s) == '-') s->pos++;
  return skip_digits(s, "expected a digit in the exponent");
}

static bool is_hex(int c) {
  return is_digit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

static bool skip_escape(struct scan *s) {
  size_t from = s->pos++;
  int c = peek(s);
  s->pos++;
  if (c != 'u')
    return c > 0 && strchr("\"\\/bfnrt", c) ? true : fail_at(s, from, "unknown escape sequence");
  for (int i = 0; i < 4; i++, s->pos++)
    if (!is_hex(peek(s))) return fail(s, "expected four hex digits after \\u");
  return true;
}

/* What does not stand for itself in a string. */
static uint64_t is_odd(uint64_t eight) {
  return eight_below(eight, ' ') | eight_equal(eight, '"') | eight_equal(eight, '\\') |
         (eight & EIGHT(0x80));
}

static bool skip_string(struct scan *s) {
  size_t from = s->pos;
  if (peek(s) != '"') return fail(s, "expected a string");
  for (s->pos++;;) {
    uint32_t code_point;
    s->pos += eight_span(s->text.ptr + s->pos, s->text.len - s->pos, is_odd);
    int c = peek(s);
    if (c < 0) return fail_at(s, from, "unterminated string");
    if (c < ' ') return fail(s, "control character in a string");
    if (c == '\\') {
      if (!skip_escape(s)) return false;
      continue;
    }
    size_t step = utf8_step(s->text.ptr + s->pos, s->text.len - s->pos, &code_point);
    if (!step) return fail(s, "invalid UTF-8");
    s->pos += step;
    if (c == '"') return true;
  }
}

static bool skip_word(struct scan *s) {
  static const char *const words[] = {"null", "false", "true"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++) {
    size_t len = strlen(words[i]);
    if (s->text.len - s->pos < len || memcmp(s->text.ptr + s->pos, words[i], len) != 0) continue;
    s->pos += len;
    return true;
  }
  return fail(s, "expected a value");
}

static bool skip_scalar(struct scan *s) {
  int c = peek(s);
  if (c == '"') return skip_string(s);
  return c == '-' || is_digit(c) ? skip_number(s) : skip_word(s);
}

/* ---- what holds others ---- */

static bool is_in_object(const struct scan *s) { return s->open.ptr[s->open.len - 1] == '{'; }

/* Before each value of an object. */
static bool skip_key(struct scan *s) {
  if (!skip_string(s)) return false;
  skip_blanks(s);
  if (peek(s) != ':') return fail(s, "expected `:`");
  s->pos++;
  return true;
}

/* Behind a value: true when another one follows, or nothing is open any more. */
static bool end_value(struct scan *s) {
  while (s->open.len) {
    skip_blanks(s);
    bool object = is_in_object(s);
    int c = peek(s);
    if (c == ',') {
      s->pos++;
      skip_blanks(s);
      return !object || skip_key(s);
    }
    if (c != (object ? '}' : ']'))
      return fail(s, object ? "expected `,` or `}`" : "expected `,` or `]`");
    s->pos++;
    s->open.len--;
  }
  return true;
}

static bool skip_value(struct scan *s) {
  do {
    skip_blanks(s);
    int c = peek(s);
    if (c != '{' && c != '[') {
      if (!skip_scalar(s) || !end_value(s)) return false;
      continue;
    }
    buffer_append_char(&s->open, (char)c);
    s->pos++;
    skip_blanks(s);
    bool empty = peek(s) == (c == '{' ? '}' : ']');
    if (empty ? !end_value(s) : c == '{' && !skip_key(s)) return false;
  } while (s->open.len);
  return true;
}

bool json_scan(struct ff_str text, size_t *at, struct ff_str *value, struct json_error *error) {
  struct scan s = {.text = text, .pos = json_skip_blanks(text, *at)};
  size_t from = s.pos;
  buffer_init(&s.open);
  bool fine = skip_value(&s);
  buffer_fini(&s.open);
  if (fine) *value = text_of(text.ptr + from, s.pos - from);
  if (fine) *at = s.pos;
  else if (error) json_locate(text, s.problem_at, s.problem, error);
  return fine;
}

bool json_scan_all(struct ff_str text, struct ff_str *value, struct json_error *error) {
  size_t at = 0;
  if (!json_scan(text, &at, value, error)) return false;
  at = json_skip_blanks(text, at);
  if (at == text.len) return true;
  if (error) json_locate(text, at, "unexpected data after the end of the document", error);
  return false;
}
