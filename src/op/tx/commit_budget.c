/*
 * Measures what an operation has staged: see commit_budget.h.
 */
#include "op/tx/commit_budget.h"

#include "op/tx/overlay_impl.h"

static size_t value_bytes(enum record_kind kind, const char *record) {
  const struct record_info *info = &record_infos[kind];
  size_t bytes = 0;
  for (unsigned i = 0; record && i < info->field_count; i++) {
    const void *value = record + info->fields[i].offset;
    if (info->fields[i].type == FIELD_TEXT) bytes += ((const struct ff_str *)value)->len;
    if (info->fields[i].type == FIELD_BYTES) bytes += ((const struct ff_bytes *)value)->len;
  }
  return bytes;
}

/* Each row is measured once, so an operation can call this after every item. */
struct commit_cost tx_cost(struct tx *tx) {
  for (; tx->cost.rows < tx->staged.count; tx->cost.rows++) {
    const struct slot *slot = tx->staged.items[tx->cost.rows];
    tx->cost.bytes += value_bytes(slot->kind, slot->staged ? slot->staged : slot->current);
    tx->cost.bytes +=
        slot->omitted_bytes; /* deleting a value takes as long whether or not it was loaded */
  }
  struct commit_cost cost = tx->cost;
  cost.rows += tx->events.count;
  return cost;
}

bool tx_is_full(struct tx *tx) {
  struct commit_cost cost = tx_cost(tx);
  cost.scanned_rows = 0;
  return commit_is_full(cost);
}
