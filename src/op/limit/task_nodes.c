/*
 * The bound on task nodes: see task_nodes.h.
 */
#include "op/limit/task_nodes.h"

#include "op/execution/task_and_queue.h"

/* Each name sets one bit of lane.task_bits, so the record changes at most 48 times. That takes about 90 names. */
enum { TASK_BITS = 63, TASK_BITS_MAX_SET = 48 };

enum ff_rc task_nodes_are_shared(struct tx *tx, const struct execution *x, bool *is_shared) {
  const struct lane *lane = NULL;
  const struct registered_task *task = NULL;
  struct ff_str name = x->execution_kind;
  *is_shared = false;
  if (!name.len || x->kind_offer) return FF_OK;
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = x->lane_id}, &lane));
  if (!lane) return FF_OK;
  if (__builtin_popcountll((uint64_t)lane->task_bits) < TASK_BITS_MAX_SET) {
    int64_t bit = INT64_C(1) << (hash_mix64(hash_fnv1a64(name.ptr, name.len)) % TASK_BITS);
    if (!(lane->task_bits & bit)) tx_edit_lane(tx, lane)->task_bits |= bit;
    return FF_OK;
  }
  TRY(task_find(tx, name, &task));
  *is_shared = !task;
  return FF_OK;
}
