/*
 * The bound on task nodes: see task_nodes.h.
 */
#include "op/limit/task_nodes.h"

#include "op/execution/task_and_queue.h"

/* Each unregistered name sets one bit of lane.task_bits, so the record changes at most 16 times. */
enum { TASK_BITS = 63, TASK_BITS_MAX_SET = 16 };

enum ff_rc task_nodes_are_shared(struct tx *tx, const struct execution *x, bool *is_shared) {
  const struct lane *lane = NULL;
  const struct registered_task *task = NULL;
  struct ff_str name = x->execution_kind;
  *is_shared = false;
  if (!name.len || x->kind_offer) return FF_OK;
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = x->lane_id}, &lane));
  if (!lane) return FF_OK;
  int64_t bit = INT64_C(1) << (hash_mix64(hash_fnv1a64(name.ptr, name.len)) % TASK_BITS);
  bool is_crowded = __builtin_popcountll((uint64_t)lane->task_bits) >= TASK_BITS_MAX_SET;
  bool is_counted = x->total_attempt_count || lane->task_bits & bit;
  if (is_counted && !is_crowded) return FF_OK;
  TRY(task_find(tx, name, &task));
  if (task) return FF_OK;
  if (!is_crowded) tx_edit_lane(tx, lane)->task_bits |= bit;
  *is_shared = is_crowded;
  return FF_OK;
}
