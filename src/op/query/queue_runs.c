/*
 * list_queue_runs and find_held_runs: the reads behind the counts of unfinished runs (doc/internals/counting.md).
 */
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/queue.h"
#include "op/limit/run_status.h"
#include "op/op.h"
#include "op/query/query.h"
#include "op/step/cause.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/tx/vec.h"

enum { TASKS_EXPECTED = 64 };

struct ff_str run_error_summary(const struct execution *x) {
  return cause_applies(x) ? x->cause_message : error_summary(x->failure_reason);
}

enum counted_place run_place_of(const struct execution *x) {
  if (x->eligibility_state == FF_eligibility_state_eligible_now) return RUN_IN_LINE;
  if (x->eligibility_state == FF_eligibility_state_eligible_in_turn) return RUN_IN_TREE;
  if (x->lifecycle_phase == FF_lifecycle_phase_active && x->next_due_at) return RUN_ACTIVE;
  return x->task_hold == FF_task_hold_parked ? RUN_PARKED : RUN_HELD;
}

struct counted_runs run_position_of(const struct execution *x) {
  return (struct counted_runs){
      .lane_id = x->lane_id,
      .place = (uint8_t)run_place_of(x),
      .reason = x->blocking_reason,
      .wait_status = x->wait_status,
      .is_delayed = x->eligibility_state == FF_eligibility_state_not_eligible_until_time};
}

static enum ff_rc describe_held(struct tx *tx, const struct execution *x,
                                struct counted_runs *out) {
  struct counted_runs where = run_position_of(x);
  out->status = (uint8_t)run_stored_status(x);
  out->reason = where.reason;
  out->wait_status = where.wait_status;
  out->is_delayed = where.is_delayed;
  if (out->status == FF_run_status_retrying) {
    out->error_type = run_error_type(x);
    out->message = run_error_summary(x);
  }
  return out->status == FF_run_status_throttled ? run_throttled_by(tx, x, &out->throttled_by)
                                                : FF_OK;
}

/* A run that is parked until a suitable worker exists counts as waiting for a worker. */
static enum ff_rc describe_run(struct tx *tx, const struct execution *x, struct counted_runs *out) {
  *out = (struct counted_runs){.namespace_ = x->namespace_,
                               .task = x->execution_kind,
                               .lane_id = x->lane_id,
                               .required = x->required_capabilities,
                               .place = (uint8_t)run_place_of(x),
                               .kind_offer = x->kind_offer,
                               .count = 1,
                               .children = !uuid_is_nil(run_parent(x)),
                               .oldest_at = x->last_transition_at,
                               .latest_at = x->last_transition_at,
                               .oldest_partition = x->partition,
                               .oldest_id = x->id};
  enum ff_rc worst = queue_shown_state(tx, x, &out->public_state);
  tx_note(run_queue(tx, x, &out->queue), &worst);
  if (out->place == RUN_HELD) tx_note(describe_held(tx, x, out), &worst);
  if (out->place > RUN_PARKED) return worst;
  tx_note(run_is_paused(tx, x, &out->is_paused), &worst);
  if (out->public_state == FF_public_state_rate_limited)
    tx_note(run_throttled_by(tx, x, &out->throttled_by), &worst);
  if (!out->is_paused && (out->place != RUN_PARKED || hold_needs_definition(x)))
    out->waits_since = x->last_transition_at;
  return worst;
}

/* Both runs come from one scan, which has already compared the prefix of a line. */
static bool share_stretch(const struct execution *a, const struct execution *b) {
  if (run_place_of(a) == RUN_PARKED) return true;
  return a->priority == b->priority &&
         (run_place_of(a) != RUN_IN_TREE || uuid_equal(a->queue_id, b->queue_id));
}

/* Each failure handler stores its own queue, and no sample may hide the only run of a queue. */
static enum run_mix compare_runs(const struct counted_runs *a, const struct counted_runs *b) {
  bool alike = text_equal(a->task, b->task) && text_equal(a->lane_id, b->lane_id) &&
               text_equal(a->queue, b->queue) && a->is_paused == b->is_paused &&
               !(a->kind_offer && task_is_failure_handler(a->task));
  if (!alike) return RUNS_DIFFER;
  return text_equal(a->namespace_, b->namespace_) ? RUNS_ALIKE : RUNS_DIFFER_IN_NAMESPACE;
}

static void find_mix(struct list_queue_runs_result *out, const struct counted_runs *like) {
  for (uint32_t i = out->count - out->in_last_stretch; i < out->count; i++) {
    enum run_mix mix = compare_runs(like, &out->items[i]);
    if (mix > out->mix) out->mix = mix;
  }
}

/* Reads the nearest run before that creation time. *found is NULL if the run is outside the stretch. */
static enum ff_rc find_run_before(struct tx *tx, const struct list_queue_runs_args *a,
                                  int64_t created_at, const struct execution **found) {
  struct execution *key = record_clone(RECORD_KIND_execution, a->from, tx_arena(tx));
  const void *record = NULL;
  struct tx_scan scan;
  key->created_at = created_at;
  *found = NULL;
  TRY(tx_scan_open_backwards(tx, a->index, key, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  if (record && share_stretch(a->from, record)) *found = record;
  return FF_OK;
}

static enum ff_rc sample_stretch(struct tx *tx, const struct list_queue_runs_args *a,
                                 struct list_queue_runs_result *out) {
  const struct execution *x;
  struct counted_runs first;
  enum ff_rc worst = describe_run(tx, a->from, &first);
  TRY(find_run_before(tx, a, INT64_MAX, &x));
  if (!x) return worst;
  int64_t span = x->created_at - a->from->created_at;
  tx_note(describe_run(tx, x, &out->items[out->count++]), &worst);
  for (uint32_t i = 1; i <= a->limit; i++) {
    tx_note(find_run_before(tx, a, a->from->created_at + 1 + span * i / (a->limit + 1), &x),
            &worst);
    if (x) tx_note(describe_run(tx, x, &out->items[out->count++]), &worst);
  }
  out->in_last_stretch = out->count;
  find_mix(out, &first);
  return worst;
}

static enum ff_rc list_queue_runs(struct tx *tx, const void *args, const void *prep, void *result,
                                  struct ff_error *error) {
  const struct list_queue_runs_args *a = args;
  struct list_queue_runs_result *out = result;
  const struct execution *previous = NULL;
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  (void)prep, (void)error;
  out->items = ARENA_ARRAY(tx_arena(tx), struct counted_runs, a->limit + 1);
  if (a->samples) return sample_stretch(tx, a, out);
  TRY((a->backwards ? tx_scan_open_backwards : tx_scan_open)(tx, a->index, a->from, a->after,
                                                             a->limit, &scan));
  while (out->count < a->limit) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record || (a->in_stretch && !share_stretch(a->from, record))) return worst;
    if (previous && !share_stretch(previous, record)) out->in_last_stretch = 0;
    out->in_last_stretch++;
    previous = record;
    tx_note(describe_run(tx, record, &out->items[out->count++]), &worst);
  }
  out->last = previous;
  find_mix(out, &out->items[out->count - 1]);
  return worst;
}

const struct op_code op_code_list_queue_runs = {.run = list_queue_runs};

/* ---- find_held_runs ---- */

static bool has_run(struct tx *tx, enum index_id index, struct execution key, enum ff_rc *worst) {
  const void *record = NULL;
  struct tx_scan scan;
  enum ff_rc rc = tx_scan_open(tx, index, &key, false, 1, &scan);
  if (rc == FF_OK) rc = tx_scan_next(&scan, &record);
  tx_note(rc, worst);
  return rc == FF_OK && record;
}

/* Parking a run creates its task's backlog record. */
static enum ff_rc find_parked_tasks(struct tx *tx, struct ff_strs *out) {
  VEC(struct ff_str) tasks = {0};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(tx, INDEX_walk_task_backlog, &(struct task_backlog){0}, false, TASKS_EXPECTED,
                   &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    struct execution key = {.execution_kind = ((const struct task_backlog *)record)->name,
                            .task_hold = FF_task_hold_parked};
    if (has_run(tx, INDEX_execution_task_held, key, &worst))
      VEC_PUSH(tx_arena(tx), tasks, key.execution_kind);
  }
  *out = (struct ff_strs){tasks.items, tasks.count};
  return worst;
}

static enum ff_rc find_held_runs(struct tx *tx, const void *args, const void *prep, void *result,
                                 struct ff_error *error) {
  const struct find_held_runs_args *a = args;
  struct find_held_runs_result *out = result;
  enum ff_rc worst = FF_OK;
  (void)prep, (void)error;
  for (unsigned reason = FF_blocking_reason_waiting_for_worker + 1;
       reason < FF_blocking_reason_COUNT; reason++) {
    struct execution key = {.blocking_reason = (uint8_t)reason};
    if (a->only_parked && reason != FF_blocking_reason_paused_by_policy) continue;
    if (has_run(tx, INDEX_execution_held, key, &worst)) out->reasons |= UINT32_C(1) << reason;
  }
  return a->only_parked && out->reasons ? find_parked_tasks(tx, &out->tasks) : worst;
}

const struct op_code op_code_find_held_runs = {.run = find_held_runs};
