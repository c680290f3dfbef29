/*
 * Splits strings into words, identically for documents and queries, so that user input is never parsed as query syntax.
 */
#include "engine/search/search.h"

/* Decodes the code point at *at and advances. The string must be valid UTF-8. */
static uint32_t next_character(struct ff_str text, size_t *at) {
  static const uint8_t masks[] = {0, 0x7f, 0x1f, 0x0f, 0x07};
  const uint8_t *p = (const uint8_t *)text.ptr + *at;
  size_t len = *p < 0x80 ? 1 : *p < 0xe0 ? 2 : *p < 0xf0 ? 3 : 4;
  uint32_t c = *p & masks[len];
  for (size_t i = 1; i < len; i++) c = c << 6 | (p[i] & 0x3f);
  *at += len;
  return c;
}

static void put_character(uint32_t c, struct buffer *out) {
  if (c < 0x80) {
    buffer_append_char(out, (char)c);
  } else if (c < 0x800) {
    buffer_append_char(out, (char)(0xc0 | c >> 6));
    buffer_append_char(out, (char)(0x80 | (c & 0x3f)));
  } else {
    if (c < 0x10000) buffer_append_char(out, (char)(0xe0 | c >> 12));
    if (c >= 0x10000) buffer_append_char(out, (char)(0xf0 | c >> 18));
    if (c >= 0x10000) buffer_append_char(out, (char)(0x80 | (c >> 12 & 0x3f)));
    buffer_append_char(out, (char)(0x80 | (c >> 6 & 0x3f)));
    buffer_append_char(out, (char)(0x80 | (c & 0x3f)));
  }
}

static bool is_between(uint32_t c, uint32_t from, uint32_t to) { return c >= from && c <= to; }

/* Handles Latin, Greek and Cyrillic. Other scripts have no lower case, or are rarely searched. */
static uint32_t to_lower_case(uint32_t c) {
  if (is_between(c, 'A', 'Z') || (is_between(c, 0xc0, 0xde) && c != 0xd7)) return c + 32;
  if (is_between(c, 0x100, 0x137) || is_between(c, 0x14a, 0x177)) return c | 1;
  if (is_between(c, 0x139, 0x148) || is_between(c, 0x179, 0x17e)) return c + (c & 1);
  if (is_between(c, 0x391, 0x3a9) || is_between(c, 0x410, 0x42f)) return c + 32;
  if (is_between(c, 0x400, 0x40f)) return c + 80;
  return c;
}

/* Symbols, punctuation, and the private-use characters that marks begin with. */
static bool is_gap(uint32_t c) {
  if (c < 0x80) return !is_between(c, '0', '9') && !is_between(c, 'a', 'z');
  return is_between(c, 0x80, 0xbf) || c == 0xd7 || c == 0xf7 || is_between(c, 0x2000, 0x2bff) ||
         is_between(c, 0x3000, 0x303f) || is_between(c, 0xe000, 0xf8ff) ||
         is_between(c, 0xff00, 0xff0f);
}

/* Scripts that are written without spaces between words. */
static bool stands_alone(uint32_t c) {
  return is_between(c, 0x3040, 0x9fff) || is_between(c, 0xf900, 0xfaff) ||
         is_between(c, 0x20000, 0x3ffff);
}

static void put_blank(struct buffer *out) {
  if (out->len && out->ptr[out->len - 1] != ' ') buffer_append_char(out, ' ');
}

void words_fold(struct ff_str text, struct buffer *out) {
  if (!text.len || !text_is_utf8(text)) return;
  put_blank(out);
  for (size_t at = 0; at < text.len;) {
    uint32_t c = to_lower_case(next_character(text, &at));
    bool alone = stands_alone(c);
    if (is_gap(c) || alone) put_blank(out);
    if (!is_gap(c)) put_character(c, out);
    if (alone) put_blank(out);
  }
}

void words_mark(enum words_facet facet, struct ff_str value, struct buffer *out) {
  put_blank(out);
  buffer_printf(out, "\xee\x80\x80%c%016llx", facet,
                (unsigned long long)hash_fnv1a64(value.ptr, value.len));
}
