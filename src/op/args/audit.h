/*
 * The arguments of the internal steps that delete expired audit entries (retention.c).
 */
#ifndef OP_ARGS_AUDIT_H
#define OP_ARGS_AUDIT_H

#include "record/record.h"

struct list_expired_audit_args {
  uint32_t size;
  uint32_t limit;
};
struct list_expired_audit_result {
  struct ff_memory *memory;
  const struct audit_entry *const *items; /* tx arena */
  uint32_t count;
};

struct drop_audit_entry_args {
  const struct audit_entry *entry;
};
struct drop_audit_entry_result {
  struct ff_memory *memory;
};

#endif
