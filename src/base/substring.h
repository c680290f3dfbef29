/*
 * Substring search without memmem, which C doesn't have.
 */
#ifndef BASE_SUBSTRING_H
#define BASE_SUBSTRING_H

#include "base/base.h"

static inline bool text_contains(struct ff_str text, struct ff_str part) {
  for (size_t at = 0; at + part.len <= text.len; at++)
    if (!part.len || !memcmp(text.ptr + at, part.ptr, part.len)) return true;
  return false;
}

#endif
