/*
 * list_queue_runs: reads one page of the ready or running runs from their own indexes.
 *
 * New runs and renewed leases enter these indexes at the end. The pages go backwards, so that a
 * sweep of a busy store ends and counts no lease twice.
 */
#include "op/execution/task_and_queue.h"
#include "op/limit/queue.h"
#include "op/limit/run_status.h"
#include "op/op.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "record/ready.h"

static const enum index_id indexes[QUEUE_RUN_RANGES] = {
    [QUEUE_RUNS_READY] = INDEX_execution_eligible_all,
    [QUEUE_RUNS_LIMITED] = INDEX_execution_queued_all,
    [QUEUE_RUNS_RUNNING] = INDEX_execution_due};

/* Failure handlers and the runs of an unregistered task store their own queues. */
static enum ff_rc describe_lines(struct tx *tx, const struct list_queue_runs_args *a,
                                 struct list_queue_runs_result *out) {
  enum ff_rc worst = FF_OK;
  for (; out->count < a->limit; out->count++) {
    struct execution key = ready_line_key(&a->lines[out->count]);
    struct queue_run *run = &out->items[out->count];
    const struct registered_task *task = NULL;
    bool is_unregistered = task_find(tx, key.execution_kind, &task) == FF_OK && !task;
    if (key.kind_offer && (is_unregistered || task_is_failure_handler(key.execution_kind))) break;
    run->public_state = FF_public_state_waiting;
    tx_note(run_queue(tx, &key, &run->queue), &worst);
    tx_note(run_is_paused(tx, &key, &run->is_paused), &worst);
  }
  return worst;
}

static enum ff_rc list_queue_runs(struct tx *tx, const void *args, const void *prep, void *result,
                                  struct ff_error *error) {
  static const struct execution active = {.lifecycle_phase = FF_lifecycle_phase_active};
  const struct list_queue_runs_args *a = args;
  struct list_queue_runs_result *out = result;
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  (void)prep, (void)error;
  out->items = ARENA_ARRAY(tx_arena(tx), struct queue_run, a->limit);
  if (a->lines) return describe_lines(tx, a, out);
  TRY(tx_scan_open_backwards(tx, indexes[a->range], a->after ? a->after : &active, a->after != NULL,
                             a->limit, &scan));
  while (out->count < a->limit) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    struct queue_run *run = &out->items[out->count++];
    out->last = record;
    tx_note(run_queue(tx, record, &run->queue), &worst);
    tx_note(queue_shown_state(tx, record, &run->public_state), &worst);
    run->is_paused = false;
    if (run->public_state == FF_public_state_waiting)
      tx_note(run_is_paused(tx, record, &run->is_paused), &worst);
  }
  return worst;
}

const struct op_code op_code_list_queue_runs = {.run = list_queue_runs};
