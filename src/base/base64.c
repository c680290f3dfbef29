/*
 * Encodes and decodes base64.
 */
#include "base/base64.h"

#include <endian.h>

/* IS_DIGIT plus the digit's value, or 0 for any other character. */
#define IS_DIGIT 64
/* clang-format off */
static const uint8_t base64_digits[256] = {
    ['A'] = 64, ['B'] = 65, ['C'] = 66, ['D'] = 67, ['E'] = 68, ['F'] = 69, ['G'] = 70, ['H'] = 71,
    ['I'] = 72, ['J'] = 73, ['K'] = 74, ['L'] = 75, ['M'] = 76, ['N'] = 77, ['O'] = 78, ['P'] = 79,
    ['Q'] = 80, ['R'] = 81, ['S'] = 82, ['T'] = 83, ['U'] = 84, ['V'] = 85, ['W'] = 86, ['X'] = 87,
    ['Y'] = 88, ['Z'] = 89, ['a'] = 90, ['b'] = 91, ['c'] = 92, ['d'] = 93, ['e'] = 94, ['f'] = 95,
    ['g'] = 96, ['h'] = 97, ['i'] = 98, ['j'] = 99, ['k'] = 100, ['l'] = 101, ['m'] = 102,
    ['n'] = 103, ['o'] = 104, ['p'] = 105, ['q'] = 106, ['r'] = 107, ['s'] = 108, ['t'] = 109,
    ['u'] = 110, ['v'] = 111, ['w'] = 112, ['x'] = 113, ['y'] = 114, ['z'] = 115, ['0'] = 116,
    ['1'] = 117, ['2'] = 118, ['3'] = 119, ['4'] = 120, ['5'] = 121, ['6'] = 122, ['7'] = 123,
    ['8'] = 124, ['9'] = 125, ['+'] = 126, ['/'] = 127};
/* clang-format on */

bool base64_decode(struct ff_str text, struct arena *arena, struct ff_bytes *out) {
  size_t len = text.len;
  for (int i = 0; i < 2 && len && text.ptr[len - 1] == '='; i++) len--;
  if (len % 4 == 1 || (len != text.len && text.len % 4 != 0)) return false;
  uint8_t *bytes = arena_alloc(arena, len / 4 * 3 + 4);
  const uint8_t *p = (const uint8_t *)text.ptr;
  size_t count = 0, i = 0;
  for (; i + 4 <= len; i += 4, count += 3) {
    uint32_t a = base64_digits[p[i]], b = base64_digits[p[i + 1]], c = base64_digits[p[i + 2]],
             d = base64_digits[p[i + 3]];
    if (!(a & b & c & d)) return false;
    uint32_t bits = (a << 18) + (b << 12) + (c << 6) + d - IS_DIGIT * 0x41041u;
    bits = htobe32(bits << 8);
    memcpy(bytes + count, &bits, sizeof bits); /* the fourth byte is overwritten or spare */
  }
  for (uint32_t bits = 0; i < len; i++) {
    uint32_t digit = base64_digits[p[i]];
    if (!digit) return false;
    bits = bits << 6 | (digit - IS_DIGIT);
    if (i % 4 != 0) bytes[count++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
  }
  *out = (struct ff_bytes){bytes, count};
  return true;
}

void base64_append(struct buffer *out, struct ff_bytes bytes) {
  static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  const uint8_t *p = bytes.ptr;
  char *at = buffer_extend(out, (bytes.len + 2) / 3 * 4);
  size_t left = bytes.len;
  for (; left >= 8; left -= 6, p += 6, at += 8) {
    uint64_t v;
    memcpy(&v, p, sizeof v);
    v = be64toh(v);
    at[0] = digits[v >> 58];
    at[1] = digits[v >> 52 & 63];
    at[2] = digits[v >> 46 & 63];
    at[3] = digits[v >> 40 & 63];
    at[4] = digits[v >> 34 & 63];
    at[5] = digits[v >> 28 & 63];
    at[6] = digits[v >> 22 & 63];
    at[7] = digits[v >> 16 & 63];
  }
  for (; left >= 3; left -= 3, p += 3, at += 4) {
    uint32_t v = (uint32_t)p[0] << 16 | (uint32_t)p[1] << 8 | p[2];
    at[0] = digits[v >> 18];
    at[1] = digits[v >> 12 & 63];
    at[2] = digits[v >> 6 & 63];
    at[3] = digits[v & 63];
  }
  if (!left) return;
  uint32_t v = (uint32_t)p[0] << 16 | (left > 1 ? (uint32_t)p[1] << 8 : 0);
  at[0] = digits[v >> 18];
  at[1] = digits[v >> 12 & 63];
  at[2] = left > 1 ? digits[v >> 6 & 63] : '=';
  at[3] = '=';
}
