/*
 * ff_operations and ff_operation_find: the public view of the table of operations.
 */
#include "op/describe.h"

struct ff_operation op_descriptions[OP_CALL_COUNT];

static void __attribute__((constructor)) describe_operations(void) {
  for (int i = 0; i < OP_CALL_COUNT; i++) {
    const struct op_info *info = &op_infos[i];
    op_descriptions[i] =
        (struct ff_operation){info->name, info->class_, info->args, info->result, info->summary};
  }
}

const struct ff_operation *ff_operations(size_t *count) {
  *count = OP_COUNT;
  return op_descriptions;
}

const struct ff_operation *ff_operation_find(struct ff_str name) {
  for (int i = 0; i < OP_COUNT; i++)
    if (text_equal_c(name, op_descriptions[i].name)) return &op_descriptions[i];
  return NULL;
}
