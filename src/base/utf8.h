/*
 * One decoding step of UTF-8, shared by the text check, the JSON reader, worker ids and error text.
 *
 * It never reads past `left` and never accepts what the standard calls ill-formed.
 */
#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include "base/base.h"

/* The length of the sequence at text, 1..4, and its code point; 0 when ill-formed or cut short. */
static inline size_t utf8_step(const char *text, size_t left, uint32_t *code_point) {
  const unsigned char *p = (const unsigned char *)text;
  if (left == 0) return 0;
  if (p[0] < 0x80) {
    *code_point = p[0];
    return 1;
  }
  size_t len = p[0] >= 0xf0 ? 4 : p[0] >= 0xe0 ? 3 : 2;
  if (p[0] < 0xc2 || p[0] > 0xf4 || left < len) return 0;
  uint32_t value = p[0] & (0x7fu >> len);
  for (size_t i = 1; i < len; i++) {
    if ((p[i] & 0xc0) != 0x80) return 0;
    value = value << 6 | (p[i] & 0x3fu);
  }
  /* The first byte rules out overlong two-byte forms; here the other ill-formed ones. */
  if (len == 3 && (value < 0x800 || (value >= 0xd800 && value <= 0xdfff))) return 0;
  if (len == 4 && (value < 0x10000 || value > 0x10ffff)) return 0;
  *code_point = value;
  return len;
}

/* Encodes a code point and returns the position after it. */
static inline char *utf8_put(char *out, uint32_t code_point) {
  static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
  int more = (code_point >= 0x80) + (code_point >= 0x800) + (code_point >= 0x10000);
  *out++ = (char)(lead[more] | code_point >> 6 * more);
  while (more--) *out++ = (char)(0x80 | (code_point >> 6 * more & 0x3f));
  return out;
}

/* The largest length <= limit at which t may be cut without splitting a well-formed sequence. */
static inline size_t utf8_cut(const char *t, size_t len, size_t limit) {
  if (len <= limit) return len;
  size_t cut = limit;
  while (cut > 0 && limit - cut < 3 && ((unsigned char)t[cut] & 0xc0) == 0x80) cut--;
  return cut;
}

#endif
