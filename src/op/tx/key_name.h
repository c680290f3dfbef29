/*
 * The full name of an idempotency key (op/create/idempotency.h).
 */
#ifndef OP_TX_KEY_NAME_H
#define OP_TX_KEY_NAME_H

#include "op/tx/tx.h"

struct key_name {
  uint16_t partition;
  bool of_kind;
  struct ff_str namespace_, key, kind; /* kind: "" unless of_kind */
};

#endif
