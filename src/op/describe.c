/*
 * ff_operations and ff_operation_find: the public view of the table of operations.
 */
#include "op/describe.h"

#include <stdlib.h>

struct ff_operation op_descriptions[OP_CALL_COUNT];

/* Sorted by name, because the server looks up several operations for each request. */
static struct named_operation {
  struct ff_str name; /* first, for text_compare_items */
  const struct ff_operation *operation;
} by_name[OP_COUNT];

static void __attribute__((constructor)) describe_operations(void) {
  for (int i = 0; i < OP_CALL_COUNT; i++) {
    const struct op_info *info = &op_infos[i];
    op_descriptions[i] =
        (struct ff_operation){info->name, info->class_, info->args, info->result, info->summary};
  }
  for (int i = 0; i < OP_COUNT; i++)
    by_name[i] = (struct named_operation){ff_text(op_descriptions[i].name), &op_descriptions[i]};
  qsort(by_name, OP_COUNT, sizeof *by_name, text_compare_items);
}

const struct ff_operation *ff_operations(size_t *count) {
  *count = OP_COUNT;
  return op_descriptions;
}

const struct ff_operation *ff_operation_find(struct ff_str name) {
  const struct named_operation *found =
      bsearch(&name, by_name, OP_COUNT, sizeof *by_name, text_compare_items);
  return found ? found->operation : NULL;
}
