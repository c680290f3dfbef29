/*
 * Reads from the arguments of any operation how long the call may wait.
 */
#include "op/op.h"

#define WAIT_MAX_MS 3600000  /* no operation waits longer */
#define INDEFINITE_MS 300000 /* the meaning of `indefinite` in cancel_flow (FX-19) */

/* In a plain write, timeout_ms applies to the execution, and the call doesn't wait for it. */
static bool is_wait(enum op_id op, const struct ff_field *f) {
  return f->type == FF_FIELD_U64 &&
         (strcmp(f->name, "max_wait_ms") == 0 || strcmp(f->name, "block_ms") == 0 ||
          (strcmp(f->name, "timeout_ms") == 0 && op_infos[op].class_ != FF_OPERATION_WRITE));
}

int64_t op_wait_ms(enum op_id op, const void *args) {
  const struct ff_struct *s = op_infos[op].args;
  uint64_t wait = 0;
  for (uint32_t i = 0; i < s->field_count; i++)
    if (is_wait(op, &s->fields[i]))
      memcpy(&wait, (const char *)args + s->fields[i].offset, sizeof wait);
  if (op == OP_cancel_flow &&
      ((const struct ff_cancel_flow_args *)args)->wait == FF_flow_wait_wait_indefinite)
    wait = INDEFINITE_MS;
  if (op == OP_advance_clock) wait = WAIT_MAX_MS;
  return (int64_t)(wait < WAIT_MAX_MS ? wait : WAIT_MAX_MS);
}
