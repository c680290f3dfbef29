/*
 * A run and its descendants have the same partition and the same start of their IDs (op/step/child_id.c).
 */
#ifndef OP_ERASE_FAMILY_H
#define OP_ERASE_FAMILY_H

#include "base/ids/ids.h"

#include <string.h>

enum { FAMILY_PREFIX_BYTES = 8 };

static inline bool family_has_same_prefix(struct uuid a, struct uuid b) {
  return memcmp(a.b, b.b, FAMILY_PREFIX_BYTES) == 0;
}

#endif
