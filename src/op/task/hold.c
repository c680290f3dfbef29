/*
 * Parking runs, releasing them and filling batches: see hold.h.
 */
#include "op/task/hold.h"

#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/task/task.h"

enum {
  RELEASE_PAGE = 256,
  /* A claim may park a run for a reason that a concurrent commit has just removed, so parking is always checked. */
  PARKING_CHECK_MS = 5000
};

/* ---- reasons ---- */

static enum ff_rc find_pause(struct tx *tx, const struct registered_task *task, bool without_queue,
                             enum task_pause *pause) {
  const struct lane *lane = NULL;
  *pause = task->paused_at ? TASK_PAUSED : TASK_NOT_PAUSED;
  if (*pause || !without_queue) return FF_OK;
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = task->lane_id}, &lane));
  if (lane && !lane_state_gives_work((enum ff_lane_state)lane->lane_state))
    *pause = TASK_QUEUE_PAUSED;
  else if (lane && lane->lane_state == FF_lane_state_draining) *pause = TASK_QUEUE_DRAINING;
  return FF_OK;
}

enum ff_rc hold_find_pause(struct tx *tx, const struct registered_task *task,
                           const struct execution *x, enum task_pause *pause) {
  TRY(find_pause(tx, task, x->kind_offer, pause));
  if (*pause == TASK_QUEUE_DRAINING && !x->awaits_active_queue) *pause = TASK_NOT_PAUSED;
  return FF_OK;
}

enum ff_rc task_runs_are_paused(struct tx *tx, struct ff_str name, bool without_queue,
                                bool *paused) {
  const struct registered_task *task;
  enum task_pause pause = TASK_NOT_PAUSED;
  enum ff_rc rc = task_find(tx, name, &task);
  if (task) rc = find_pause(tx, task, without_queue, &pause);
  *paused = pause == TASK_PAUSED || pause == TASK_QUEUE_PAUSED;
  return rc == FF_MISS ? rc : FF_OK;
}

bool hold_accepts(const struct registered_task *task, const struct execution *x,
                  struct ff_str definition, const struct worker *w) {
  bool can_redo = w && w->compensates && (w->undoes_all || !x->undone_by_name);
  if (x->undone_count && !can_redo) return false; /* it would reuse the old idempotency keys */
  if (!definition.len || lines_contain(x->rejected_by, definition)) return false;
  /* If the current definition has rejected the input, waiting for it would never end. */
  return !x->needs_current || text_equal(definition, task->definition) ||
         lines_contain(x->rejected_by, task->definition);
}

bool hold_has_taker(const struct roster *roster, const struct registered_task *task,
                    const struct execution *x) {
  for (size_t i = 0; i < roster->count; i++)
    if (hold_accepts(task, x, roster_entry_definition(&roster->items[i], task->name),
                     roster->items[i].worker))
      return true;
  return false;
}

/* The first line of rejected_by is a tab and the key's ID, which matches no definition. */
struct ff_str hold_missing_key(const struct execution *x) {
  struct ff_str rest = x->rejected_by, line;
  bool names_key = lines_next(&rest, &line) && line.len && line.ptr[0] == '\t';
  return names_key ? text_of(line.ptr + 1, line.len - 1) : TEXT_LIT("");
}

enum ff_rc hold_for_key(struct tx *tx, struct execution *x, struct ff_str key_id, bool *marked) {
  struct ff_str own, earlier_key, definitions = x->rejected_by;
  TRY(roster_definition_of(tx, x->worker_instance_id, x->execution_kind, &own));
  *marked = own.len > 0;
  if (!*marked) return FF_OK;
  if (hold_missing_key(x).len) lines_next(&definitions, &earlier_key);
  definitions = lines_prepend(tx_arena(tx), definitions, own);
  x->rejected_by = arena_printf(tx_arena(tx), "\t" TEXT_FMT "\n" TEXT_FMT, TEXT_ARG(key_id),
                                TEXT_ARG(definitions));
  return FF_OK;
}

/* ---- parking ---- */

enum ff_rc hold_edit_backlog(struct tx *tx, struct ff_str name, struct task_backlog **out) {
  struct task_backlog key = {.name = name};
  const struct task_backlog *read;
  TRY(tx_get_task_backlog(tx, &key, &read));
  *out = read ? tx_edit_task_backlog(tx, read) : tx_insert_task_backlog(tx, &key);
  return FF_OK;
}

static void check_by(struct task_backlog *backlog, int64_t at) {
  if (!backlog->check_at || at < backlog->check_at) backlog->check_at = at;
}

static void check_all_by(struct task_backlog *backlog, int64_t at) {
  check_by(backlog, at);
  backlog->after_created_at = 0;
  backlog->after_partition = 0;
  backlog->after_id = (struct uuid){{0}};
}

static enum ff_rc schedule_check(struct tx *tx, const struct execution *read) {
  struct task_backlog *backlog;
  TRY(hold_edit_backlog(tx, read->execution_kind, &backlog));
  check_by(backlog, tx_now(tx) + PARKING_CHECK_MS);
  /* Older runs are not checked again. Otherwise each submission to a paused queue would rescan its whole backlog. */
  if (read->created_at <= backlog->after_created_at)
    backlog->after_created_at = read->created_at - 1;
  return FF_OK;
}

enum ff_rc hold_park(struct tx *tx, const struct execution *read) {
  TRY(schedule_check(tx, read));
  TRY(execution_block(tx, read, FF_blocking_reason_paused_by_policy, (struct uuid){{0}},
                      TEXT_LIT("held by its task")));
  tx_edit_execution(tx, read)->task_hold = FF_task_hold_parked;
  return FF_OK;
}

enum ff_rc hold_for_active_queue(struct tx *tx, struct execution *x) {
  static const struct execution_vector parked = {
      .phase = FF_lifecycle_phase_runnable,
      .eligibility = FF_eligibility_state_blocked_by_lane_state,
      .blocking = FF_blocking_reason_paused_by_policy,
      .attempt = FF_attempt_state_pending_first_attempt};
  const struct registered_task *task;
  const struct lane *lane = NULL;
  TRY(task_find(tx, x->execution_kind, &task));
  if (task) TRY(tx_get_lane(tx, &(struct lane){.lane_id = task->lane_id}, &lane));
  if (lane_accepts_runs(lane)) return FF_OK;
  execution_move(tx, x, parked, TEXT_LIT("held until its queue is resumed"));
  x->task_hold = FF_task_hold_parked;
  x->awaits_active_queue = 1;
  return schedule_check(tx, x);
}

enum ff_rc hold_recheck(struct tx *tx, struct ff_str task) {
  const struct task_backlog *read;
  TRY(tx_get_task_backlog(tx, &(struct task_backlog){.name = task}, &read));
  if (read) check_all_by(tx_edit_task_backlog(tx, read), tx_now(tx));
  return FF_OK;
}

enum ff_rc hold_check_task_by(struct tx *tx, struct ff_str task, int64_t at) {
  struct task_backlog *backlog;
  TRY(hold_edit_backlog(tx, task, &backlog));
  check_by(backlog, at);
  return FF_OK;
}

enum ff_rc hold_recheck_lane(struct tx *tx, const struct lane *lane) {
  enum ff_rc worst = FF_OK;
  for (struct ff_str rest = lane->tasks, name; lines_next(&rest, &name);)
    tx_note(hold_recheck(tx, name), &worst);
  return worst;
}

/* ---- releasing parked runs ---- */

static enum ff_rc release_if_free(struct tx *tx, const struct roster *roster,
                                  const struct registered_task *task, const struct execution *x) {
  enum task_pause pause = TASK_NOT_PAUSED;
  if (task) TRY(hold_find_pause(tx, task, x, &pause));
  bool waits = task && hold_needs_definition(x) && !hold_has_taker(roster, task, x);
  if (!pause && !waits) execution_unblock(tx, x);
  return FF_OK;
}

static enum ff_rc release_page(struct tx *tx, const struct registered_task *task,
                               struct task_backlog *backlog) {
  struct execution from = {.execution_kind = backlog->name,
                           .task_hold = FF_task_hold_parked,
                           .created_at = backlog->after_created_at,
                           .partition = backlog->after_partition,
                           .id = backlog->after_id};
  struct roster roster;
  struct tx_scan scan;
  enum ff_rc worst = roster_load(tx, (struct ff_str){0}, &roster);
  TRY(tx_scan_open(tx, INDEX_execution_task_held, &from, !uuid_is_nil(from.id), RELEASE_PAGE,
                   &scan));
  TRY(worst);
  for (uint32_t seen = 0; seen < RELEASE_PAGE; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x) {
      backlog->check_at = 0;
      break;
    }
    TRY(release_if_free(tx, &roster, task, x));
    backlog->after_created_at = x->created_at;
    backlog->after_partition = x->partition;
    backlog->after_id = x->id;
  }
  return FF_OK;
}

enum ff_rc hold_check_backlog(struct tx *tx, struct ff_str name, bool *was_due) {
  const struct registered_task *task;
  const struct task_backlog *read;
  TRY(task_find(tx, name, &task));
  TRY(tx_get_task_backlog(tx, &(struct task_backlog){.name = name}, &read));
  *was_due = read && read->check_at && read->check_at <= tx_now(tx);
  if (!*was_due) return FF_OK;
  struct task_backlog *backlog = tx_edit_task_backlog(tx, read);
  if (!task || !task->paused_at) return release_page(tx, task, backlog);
  backlog->check_at = 0;
  return FF_OK;
}

/* ---- batches ---- */

static enum ff_rc release_batch(struct tx *tx, const struct registered_task *task) {
  struct execution from = {.execution_kind = task->name, .task_hold = FF_task_hold_batch};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_execution_task_held, &from, false, task->batch_size, &scan));
  for (uint32_t seen = 0; seen < TASK_BATCH_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    tx_edit_execution(tx, record)->delay_until = 0;
    execution_unblock(tx, record);
  }
  return FF_OK;
}

enum ff_rc hold_for_batch(struct tx *tx, struct execution *x, const struct registered_task *task) {
  static const struct execution_vector delayed = {
      .phase = FF_lifecycle_phase_runnable,
      .eligibility = FF_eligibility_state_not_eligible_until_time,
      .blocking = FF_blocking_reason_waiting_for_delay,
      .attempt = FF_attempt_state_pending_first_attempt};
  struct task_backlog *backlog;
  if (!task->batch_wait_ms || !execution_is_ready(x) || !uuid_is_nil(x->flow_id)) return FF_OK;
  TRY(hold_edit_backlog(tx, task->name, &backlog));
  if (backlog->batch_due_at <= tx_now(tx)) {
    backlog->batch_due_at = tx_now(tx) + task->batch_wait_ms;
    backlog->batch_count = 0;
  }
  if (++backlog->batch_count >= task->batch_size) {
    backlog->batch_due_at = 0;
    return release_batch(tx, task);
  }
  x->delay_until = backlog->batch_due_at;
  x->task_hold = FF_task_hold_batch;
  execution_move(tx, x, delayed, TEXT_LIT("waiting for its batch to fill"));
  return FF_OK;
}

enum ff_rc run_is_paused(struct tx *tx, const struct execution *x, bool *paused) {
  const struct lane *lane = NULL;
  const struct registered_task *task = NULL;
  enum task_pause pause = TASK_NOT_PAUSED;
  enum ff_rc worst = tx_get_lane(tx, &(struct lane){.lane_id = x->lane_id}, &lane);
  TRY(task_find(tx, x->execution_kind, &task));
  TRY(worst);
  if (task) TRY(hold_find_pause(tx, task, x, &pause));
  *paused = pause || (lane && !lane_state_gives_work((enum ff_lane_state)lane->lane_state));
  return FF_OK;
}
