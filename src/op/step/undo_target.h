/*
 * Reads a step name that may end with FF_ALL_KEYS.
 */
#ifndef OP_STEP_UNDO_TARGET_H
#define OP_STEP_UNDO_TARGET_H

#include "base/base.h"

#include "flowfabric/invocation.h"

struct undo_target {
  struct ff_str name;
  bool has_all_keys;
};

static inline struct undo_target undo_target_of(struct ff_str item) {
  struct ff_str suffix = TEXT_LIT(FF_ALL_KEYS);
  bool has_suffix = item.len >= suffix.len &&
                    text_equal(text_of(item.ptr + item.len - suffix.len, suffix.len), suffix);
  if (has_suffix) item.len -= suffix.len;
  return (struct undo_target){item, has_suffix};
}

#endif
