/*
 * The runs that a stopping worker can hand over: see handover.h.
 */
#include "op/worker/handover.h"

#include "op/access/access.h"
#include "op/claim/reserved_workers.h"
#include "op/execution/task_and_queue.h"
#include "op/task/roster.h"
#include "op/task/task.h"

static bool has_successor(const struct roster *others, struct ff_str task, struct ff_str queue) {
  for (size_t i = 0; i < others->count; i++) {
    const struct roster_entry *other = &others->items[i];
    if (!other->worker->stopping && worker_serves(other->worker, queue) &&
        roster_entry_definition(other, task).len)
      return true;
  }
  return false;
}

static bool has_replica(const struct roster *others, const struct worker *stopping) {
  for (size_t i = 0; i < others->count; i++) {
    const struct worker *other = others->items[i].worker;
    if (!other->stopping && workers_are_replicas(other, stopping)) return true;
  }
  return false;
}

static enum ff_rc can_hand_over(struct tx *tx, const struct roster *others,
                                const struct ff_handle *handle, bool *can) {
  const struct op_config *config = tx_config(tx);
  const struct registered_task *task = NULL;
  const struct execution *x = NULL;
  struct handle_body lease;
  if (handle_decode(handle, config->backend, config->flow_partitions, &lease, NULL) != FF_OK)
    return FF_OK;
  struct execution key = {.partition = lease.execution.partition, .id = lease.execution.uuid};
  TRY(tx_get_execution(tx, &key, &x));
  if (!access_sees_run(tx, x) || !x->execution_kind.len) return FF_OK;
  /* A run that was submitted without a queue also goes to the workers of its task's queue. */
  if (text_equal_c(x->lane_id, "default")) TRY(task_find(tx, x->execution_kind, &task));
  bool needs_task_queue = x->kind_offer && task;
  *can = (!needs_task_queue && has_successor(others, x->execution_kind, x->lane_id)) ||
         (task && has_successor(others, x->execution_kind, task->lane_id));
  return FF_OK;
}

enum ff_rc handover_list(struct tx *tx, const struct worker *stopping, struct ff_renew_items leases,
                         struct ff_handover_leases *out) {
  struct ff_handover_lease *items =
      ARENA_ARRAY(tx_arena(tx), struct ff_handover_lease, leases.count + 1);
  struct roster others = {0};
  enum ff_rc worst = FF_OK;
  *out = (struct ff_handover_leases){items, 0};
  /* Workers that stop together all report it before their second heartbeat, so the first one finds no successors. */
  bool has_tasks = text_present(stopping->tasks);
  if (leases.count && stopping->stopping)
    TRY((has_tasks ? roster_load : roster_load_taskless)(tx, stopping->worker_instance_id,
                                                         &others));
  for (uint32_t i = 0; others.count && i < leases.count; i++) {
    bool can = !has_tasks && has_replica(&others, stopping);
    enum ff_rc rc = has_tasks ? can_hand_over(tx, &others, &leases.items[i].handle, &can) : FF_OK;
    if (rc != FF_UNREADABLE) tx_note(rc, &worst); /* a corrupt run must not fail the heartbeat */
    if (can) items[out->count++].index = i;
  }
  tx_edit_worker(tx, stopping)->stopping = 1;
  return worst;
}
