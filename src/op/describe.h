/*
 * The public descriptions of the operations (ff_operations), in the order of enum op_id.
 */
#ifndef OP_DESCRIBE_H
#define OP_DESCRIBE_H

#include "op/op.h"

/* Filled in when the library is loaded, and constant afterwards. Programs see the first OP_COUNT. */
extern struct ff_operation op_descriptions[OP_CALL_COUNT];

static inline enum op_id op_described_by(const struct ff_operation *description) {
  return (enum op_id)(description - op_descriptions);
}

#endif
