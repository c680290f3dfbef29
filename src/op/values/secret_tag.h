/*
 * The tag that keeps a run's input and result out of searches and labels.
 */
#ifndef OP_VALUES_SECRET_TAG_H
#define OP_VALUES_SECRET_TAG_H

#include "base/base.h"
#include "flowfabric/engine.h"

static inline bool tags_mark_secret(struct ff_pairs tags) {
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal_c(tags.items[i].key, "ff.secret"))
      return !text_equal_c(tags.items[i].value, "false");
  return false;
}

#endif
