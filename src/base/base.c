/*
 * Text comparison and checking, numbers in text, and the end of the process on a broken invariant.
 *
 * Pure functions of their arguments. It must never allocate and never depend on the locale.
 */
#include "base/base.h"

#include "base/utf8.h"

#include <stdlib.h>

void invariant_failed(const char *what, const char *file, int line) {
  fprintf(stderr, "flowfabric: invariant broken: %s (%s:%d)\n", what, file, line);
  fflush(stderr);
  abort();
}

int text_compare(struct ff_str a, struct ff_str b) {
  size_t common = a.len < b.len ? a.len : b.len;
  int order = common == 0 ? 0 : memcmp(a.ptr, b.ptr, common);
  if (order != 0) return order;
  return a.len < b.len ? -1 : a.len > b.len;
}

int text_compare_items(const void *a, const void *b) {
  return text_compare(*(const struct ff_str *)a, *(const struct ff_str *)b);
}

/* Names that are looked up differ within a few letters: no call for the length, none to compare. */
bool text_equal_c(struct ff_str a, const char *b) {
  size_t i = 0;
  if (!b) return a.len == 0;
  while (i < a.len && b[i] && a.ptr[i] == b[i]) i++;
  return i == a.len && !b[i];
}

/* How many leading bytes are in 0x01..0x7f, in steps of 8: most text is only that. */
static size_t plain_prefix(const char *p, size_t len) {
  const uint64_t high = 0x8080808080808080u, ones = 0x0101010101010101u;
  size_t i = 0;
  for (; i + 8 <= len; i += 8) {
    uint64_t word;
    memcpy(&word, p + i, 8);
    /* A zero byte borrows into its high bit; without high bits set before, nothing else does. */
    if (((word | (word - ones)) & high) != 0) break;
  }
  return i;
}

bool text_is_utf8(struct ff_str t) {
  size_t i = plain_prefix(t.ptr, t.len);
  while (i < t.len) {
    uint32_t code_point = 0;
    size_t step = utf8_step(t.ptr + i, t.len - i, &code_point);
    if (step == 0 || code_point == 0) return false;
    i += step;
  }
  return true;
}

void text_make_utf8(char *text) {
  uint32_t code_point;
  for (size_t step, left = strlen(text); left; text += step, left -= step) {
    step = utf8_step(text, left, &code_point);
    if (step == 0) *text = '?', step = 1;
  }
}

struct ff_str text_cut(struct ff_str text, size_t max) {
  size_t len = text.len < max ? text.len : max;
  while (len && len < text.len && (text.ptr[len] & 0xc0) == 0x80) len--;
  return text_of(text.ptr, len);
}

size_t text_edit_distance(struct ff_str a, struct ff_str b, bool swaps) {
  size_t rows[3][EDIT_DISTANCE_MAX_LEN + 1]; /* rows[i % 3][j]: i bytes of a against j bytes of b */
  if (b.len > EDIT_DISTANCE_MAX_LEN) return SIZE_MAX;
  for (size_t j = 0; j <= b.len; j++) rows[0][j] = j;
  for (size_t i = 1; i <= a.len; i++) {
    size_t *row = rows[i % 3], *last = rows[(i + 2) % 3], *before = rows[(i + 1) % 3];
    row[0] = i;
    for (size_t j = 1; j <= b.len; j++) {
      size_t best = last[j - 1] + (a.ptr[i - 1] != b.ptr[j - 1]);
      if (last[j] + 1 < best) best = last[j] + 1;
      if (row[j - 1] + 1 < best) best = row[j - 1] + 1;
      bool swapped = i > 1 && j > 1 && a.ptr[i - 1] == b.ptr[j - 2] && a.ptr[i - 2] == b.ptr[j - 1];
      if (swaps && swapped && before[j - 2] + 1 < best) best = before[j - 2] + 1;
      row[j] = best;
    }
  }
  return rows[a.len % 3][b.len];
}

bool parse_u64(struct ff_str t, uint64_t *out) {
  if (t.len == 0 || t.len > 20 || (t.ptr[0] == '0' && t.len > 1)) return false;
  uint64_t value = 0;
  for (size_t i = 0; i < t.len; i++) {
    unsigned digit = (unsigned)(unsigned char)t.ptr[i] - '0';
    if (digit > 9) return false;
    if (value > (UINT64_MAX - digit) / 10) return false;
    value = value * 10 + digit;
  }
  *out = value;
  return true;
}

bool parse_i64(struct ff_str t, int64_t *out) {
  bool negative = t.len > 0 && t.ptr[0] == '-';
  uint64_t magnitude = 0;
  struct ff_str digits = negative ? text_of(t.ptr + 1, t.len - 1) : t;
  if (!parse_u64(digits, &magnitude)) return false;
  if (magnitude > (uint64_t)INT64_MAX + (negative ? 1 : 0)) return false;
  if (!negative) {
    *out = (int64_t)magnitude;
  } else {
    /* -INT64_MIN does not exist: count down from -1 instead of negating. */
    *out = magnitude == 0 ? 0 : -(int64_t)(magnitude - 1) - 1;
  }
  return true;
}

int64_t add_saturating(int64_t a, int64_t b) {
  int64_t sum;
  if (!__builtin_add_overflow(a, b, &sum)) return sum;
  return b > 0 ? INT64_MAX : INT64_MIN;
}

bool text_is_yes(struct ff_str answer) {
  static const char *const words[] = {"yes", "y", "ok", "true", "approve", "approved"};
  const char *at = answer.ptr;
  size_t len = answer.len;
  char lower[8];
  while (len && (at[len - 1] == ' ' || (at[len - 1] >= '\t' && at[len - 1] <= '\r'))) len--;
  while (len && (*at == ' ' || (*at >= '\t' && *at <= '\r'))) at++, len--;
  if (len >= 2 && at[0] == '"' && at[len - 1] == '"') at++, len -= 2;
  if (!len || len > sizeof lower) return false;
  for (size_t i = 0; i < len; i++) lower[i] = (char)(at[i] | 0x20); /* the words are all letters */
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (text_equal_c(text_of(lower, len), words[i])) return true;
  return false;
}
