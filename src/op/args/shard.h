/*
 * The arguments of the internal step that updates a shard's copies of home's definitions.
 */
#ifndef OP_ARGS_SHARD_H
#define OP_ARGS_SHARD_H

#include "op/tx/tx.h"

struct definition_change {
  const struct definition_kind *type;
  const void *key;
  const void *original; /* home's row, or NULL if home has none */
};

struct copy_definitions_args {
  struct ff_str old_stamps, new_stamps;
  const struct definition_change *changes;
  size_t count;
};
struct copy_definitions_result {
  struct ff_memory *memory;
  bool is_applied; /* false if the shard no longer has old_stamps */
};

#endif
