/*
 * See id_prefix.h.
 */
#include "op/query/id_prefix.h"

#include <ctype.h>

enum {
  PREFIX_DIGITS_MIN = 4,
  BARE_PREFIX_DIGITS_MIN = 8 /* a short number is more likely the key of a missing run */
};

bool id_prefix_parse(struct ff_str text, uint32_t partitions, struct id_prefix *out) {
  bool braces = text.len > 4 && !memcmp(text.ptr, "{fp:", 4);
  const char *end = text.len ? memchr(text.ptr, braces ? '}' : '.', text.len) : NULL;
  size_t at = 0;
  *out = (struct id_prefix){.partition = -1};
  if (end) {
    const char *number = text.ptr + (braces ? 4 : 0);
    if (!parse_i64(text_of(number, (size_t)(end - number)), &out->partition)) return false;
    if (out->partition < 0 || out->partition >= partitions) return false;
    at = (size_t)(end - text.ptr) + 1;
    if (braces && (at == text.len || text.ptr[at++] != ':')) return false;
  }
  for (size_t i = 0; at + i < text.len; i++) {
    int c = tolower((unsigned char)text.ptr[at + i]);
    bool hyphen = i == 8 || i == 13 || i == 18 || i == 23;
    if (i == 36 || (hyphen ? c != '-' : !isxdigit(c))) return false;
    if (hyphen) continue;
    int digit = c <= '9' ? c - '0' : c - 'a' + 10;
    out->least.b[out->digits / 2] |= (uint8_t)(out->digits % 2 ? digit : digit << 4);
    out->digits++;
  }
  return out->digits >= (end ? PREFIX_DIGITS_MIN : BARE_PREFIX_DIGITS_MIN);
}

bool id_prefix_matches(const struct id_prefix *p, const struct execution *x) {
  size_t whole = p->digits / 2;
  return (p->partition < 0 || p->partition == x->partition) &&
         !memcmp(x->id.b, p->least.b, whole) &&
         (p->digits % 2 == 0 || (x->id.b[whole] & 0xf0) == p->least.b[whole]);
}
