/*
 * See duration.h.
 */
#include "base/time/duration.h"

static bool take_unit(struct ff_str *text, double *ms) {
  static const struct {
    const char *name;
    double ms;
  } units[] = {{"ms", 1}, {"s", 1e3}, {"m", 6e4}, {"h", 3.6e6}, {"d", 8.64e7}, {"w", 6.048e8}};
  size_t len = 0;
  while (len < text->len && text->ptr[len] >= 'a' && text->ptr[len] <= 'z') len++;
  for (size_t i = 0; i < ARRAY_LEN(units); i++)
    if (text_equal_c(text_of(text->ptr, len), units[i].name)) {
      *text = text_of(text->ptr + len, text->len - len);
      *ms = units[i].ms;
      return true;
    }
  return false;
}

bool duration_parse(struct ff_str text, uint64_t *ms) {
  double all = 0;
  if (!text.len) return false;
  while (text.len) {
    double number = 0, digit = 1, unit;
    size_t from = 0, at = 0;
    for (; at < text.len && text.ptr[at] >= '0' && text.ptr[at] <= '9'; at++)
      number = number * 10 + (text.ptr[at] - '0');
    if (at == from) return false;
    if (at < text.len && text.ptr[at] == '.')
      for (from = ++at; at < text.len && text.ptr[at] >= '0' && text.ptr[at] <= '9'; at++)
        number += (text.ptr[at] - '0') * (digit /= 10);
    text = text_of(text.ptr + at, text.len - at);
    if (at == from || !take_unit(&text, &unit)) return false;
    all += number * unit;
  }
  if (all > 3.2e12) return false; /* a hundred years */
  *ms = (uint64_t)(all + 0.5);
  return true;
}
