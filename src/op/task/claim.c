/*
 * Task definitions in a claim: see claim.h.
 */
#include "op/task/claim.h"

#include "base/lines.h"
#include "op/access/access.h"
#include "op/execution/inherited.h"
#include "op/execution/policy_record.h"
#include "op/execution/task_and_queue.h"
#include "op/hooks.h"
#include "op/task/follow.h"
#include "op/task/handler_version.h"
#include "op/task/hold.h"
#include "op/task/task.h"

enum {
  RUNS_MAX = 1000,    /* of one claim */
  SKIPPED_MAX = 1000, /* runs of other tasks that a claim steps over to fill its batches */
  DEFERRED_MAX = 256  /* runs for other definitions that a claim steps over before it parks them */
};

static const struct setting any_task = {.name = {TASKS_SETTING, sizeof TASKS_SETTING - 1}};

void task_claim_declare(struct declare *d, struct ff_strs kinds) {
  declare_get(d, RECORD_KIND_setting, &any_task);
  for (size_t i = 0; i < kinds.count; i++) task_declare(d, kinds.items[i]);
}

static enum ff_rc find_task_of(struct tx *tx, const struct execution *x,
                               const struct registered_task **task) {
  const struct setting *any = NULL;
  *task = NULL;
  if (!x->execution_kind.len) return FF_OK;
  if (!text_present(x->task_retry)) TRY(tx_get_setting(tx, &any_task, &any));
  return any || text_present(x->task_retry) ? task_find(tx, x->execution_kind, task) : FF_OK;
}

void task_claim_prefetch(struct tx *tx, const struct execution *x) {
  const struct registered_task *task;
  const struct task_backlog *backlog;
  struct ff_str policy;
  enum task_pause pause;
  if (x->shared_policy) (void)!policy_record_read(tx, x, &policy); /* for claim_details_view */
  if (find_task_of(tx, x, &task) != FF_OK || !task) return;
  if (hold_find_pause(tx, task, x, &pause) == FF_OK && pause) return;
  if (hold_needs_definition(x))
    (void)!tx_get_task_backlog(tx, &(struct task_backlog){.name = task->name}, &backlog);
  if (task_limits_may_be_outdated(task, x)) task_follow_prefetch(tx, task, x);
  bool gets_limits = task_has_place(task) && task_is_unapplied(x);
  struct ff_bytes input;
  if (gets_limits && task->limit_by.len) (void)!view_payload(tx, x, &input);
  if (x->has_policy && (gets_limits || (task->batch_size && x->retry_count)))
    (void)!policy_record_read(tx, x, &policy);
  struct execution parent = {.partition = x->partition, .id = x->parent_id};
  if (gets_limits && !uuid_is_nil(parent.id)) (void)!tx_get_execution(tx, &parent, &x);
}

/* ---- batches ---- */

/* Each failure halves the batch, and the last attempt runs alone, so no run fails permanently because of another. */
static enum ff_rc find_capacity(struct tx *tx, const struct registered_task *task,
                                const struct execution *x, uint32_t *capacity) {
  struct retry_policy retry = {0};
  *capacity = task->batch_size;
  if (!x->retry_count && !x->lease_reclaim_count) return FF_OK;
  if (x->retry_count) TRY(execution_retry_policy(tx, x, &retry, NULL));
  bool is_last =
      (x->retry_count && x->retry_count >= retry.max_retries) || x->lease_reclaim_count > 1;
  if (x->batch_size / 2 < *capacity) *capacity = x->batch_size / 2;
  if (is_last || !*capacity) *capacity = 1;
  return FF_OK;
}

/* Retried runs don't join new runs, because their capacity is smaller. */
static enum ff_rc find_batch(struct task_claim *c, const struct registered_task *task,
                             const struct execution *x) {
  TRY(find_capacity(c->tx, task, x, &c->capacity));
  struct claim_batch *b = c->batches;
  while (b && !(b->capacity == c->capacity && text_equal(b->task, task->name))) b = b->next;
  c->joins = b && b->size < b->capacity ? b : NULL;
  return FF_OK;
}

static bool can_take(const struct task_claim *c) {
  uint32_t needed = c->capacity ? c->capacity : 1;
  return c->joins || (c->slots && c->taken + c->batch_room + needed <= RUNS_MAX);
}

const struct claim_batch *task_claim_take(struct task_claim *c, const struct execution *x) {
  c->taken++;
  if (!c->joins) c->slots--;
  if (!c->capacity) return NULL;
  if (!c->joins) {
    c->joins = ARENA_NEW(tx_arena(c->tx), struct claim_batch);
    *c->joins = (struct claim_batch){.next = c->batches,
                                     .task = x->execution_kind,
                                     .number = c->batches ? c->batches->number + 1 : 1,
                                     .capacity = c->capacity};
    c->batches = c->joins;
    c->batch_room += c->capacity;
  }
  c->joins->size++;
  c->batch_room--;
  return c->joins;
}

bool task_claim_fills_batch(const struct task_claim *c, struct ff_str task) {
  for (const struct claim_batch *b = c->batches; b; b = b->next)
    if (b->size < b->capacity && text_equal(b->task, task)) return true;
  return false;
}

bool task_claim_has_room(const struct task_claim *c) {
  return (c->slots || c->batch_room) && c->taken < RUNS_MAX && c->skipped < SKIPPED_MAX;
}

/* ---- deciding ---- */

static enum ff_rc leave_to_others(struct task_claim *c, const struct registered_task *task,
                                  const struct execution *x, enum task_verdict *verdict) {
  bool leaves = hold_has_taker(&c->roster, task, x) && c->deferred++ < DEFERRED_MAX;
  *verdict = leaves ? TASK_SKIP : TASK_CHANGED;
  if (!leaves) return hold_park(c->tx, x);
  struct declined_run *declined = ARENA_NEW(tx_arena(c->tx), struct declined_run);
  *declined = (struct declined_run){c->declined, x};
  c->declined = declined;
  return FF_OK;
}

static enum ff_rc check_definition(struct task_claim *c, const struct registered_task *task,
                                   const struct execution *x, enum task_verdict *verdict) {
  struct ff_str own;
  struct worker key = roster_key(c->worker_instance_id);
  const struct worker *worker = NULL;
  enum ff_rc worst = roster_definition_of(c->tx, c->worker_instance_id, task->name, &own);
  if (!c->roster.items) tx_note(roster_load(c->tx, (struct ff_str){0}, &c->roster), &worst);
  TRY(worst);
  if (own.len) TRY(tx_get_worker(c->tx, &key, &worker));
  /* A test clock can jump past a live worker's registration, long before its next heartbeat. */
  bool is_only_undone = x->undone_count && !x->rejected_by.len && !x->needs_current;
  if (is_only_undone && !own.len && tx_config(c->tx)->has_test_clock) return FF_OK;
  if (hold_accepts(task, x, own, worker)) return FF_OK;
  return leave_to_others(c, task, x, verdict);
}

static enum ff_rc check_handler(struct task_claim *c, const struct registered_task *task,
                                const struct execution *x, enum task_verdict *verdict) {
  bool defers = false;
  TRY(handler_version_defers(c->tx, &c->roster, c->worker_instance_id, task, x, &defers));
  return defers ? leave_to_others(c, task, x, verdict) : FF_OK;
}

/* access_may_claim allowed the run because of its task's new queue. The worker's later calls need access too. */
static void follow_moved_task(struct tx *tx, const struct execution *x,
                              const struct registered_task *task) {
  if (!x->kind_offer || x->inherited & INHERITS_FAILED_QUEUE || access_sees_run(tx, x)) return;
  bool has_other_queue = !text_equal(task->lane_id, x->lane_id);
  tx_edit_execution(tx, x)->task_lane = has_other_queue ? task->lane_id : (struct ff_str){0};
}

static enum ff_rc check_holds(struct task_claim *c, const struct registered_task *task,
                              const struct execution *x, enum task_verdict *verdict) {
  bool moved = false;
  bool may_be_outdated = task_limits_may_be_outdated(task, x);
  if (may_be_outdated) TRY(task_follow_limits(c->tx, task, x, &moved));
  else if (task_is_unapplied(x)) TRY(task_apply_to_queued(c->tx, x, task, &moved));
  if (!task_is_unapplied(x)) follow_moved_task(c->tx, x, task);
  if (moved) *verdict = may_be_outdated ? TASK_OUTDATED : TASK_CHANGED;
  c->outdated += moved && may_be_outdated;
  c->moved |= moved;
  if (hold_needs_definition(x)) TRY(check_definition(c, task, x, verdict));
  if (*verdict != TASK_TAKE) return FF_OK;
  if (task->after_failure) handler_version_note_claim(c->tx, task, x);
  return x->outdated_definitions.len ? check_handler(c, task, x, verdict) : FF_OK;
}

enum ff_rc task_claim_check(struct task_claim *c, const struct execution *x,
                            enum task_verdict *verdict) {
  const struct registered_task *task;
  enum task_pause pause = TASK_NOT_PAUSED;
  *verdict = TASK_TAKE;
  c->capacity = 0;
  c->joins = NULL;
  TRY(find_task_of(c->tx, x, &task));
  if (task) TRY(hold_find_pause(c->tx, task, x, &pause));
  if (pause) {
    *verdict = TASK_PAUSED_RUN;
    return FF_OK;
  }
  if (task && task->batch_size && c->takes_batches) TRY(find_batch(c, task, x));
  if (can_take(c)) return task ? check_holds(c, task, x, verdict) : FF_OK;
  *verdict = TASK_SKIP;
  c->skipped++;
  return FF_OK;
}

/* ---- runs without a queue ---- */

enum ff_rc task_claim_kinds(struct tx *tx, struct ff_strs lanes, struct ff_strs kinds,
                            struct ff_strs *out) {
  struct ff_strs *of_lane = NULL;
  size_t count = kinds.count;
  *out = kinds;
  for (size_t i = 0; i < lanes.count; i++) {
    const struct lane *lane = NULL;
    enum ff_rc rc = tx_get_lane(tx, &(struct lane){.lane_id = lanes.items[i]}, &lane);
    if (rc == FF_MISS) return rc;
    if (!lane || !lane->tasks.len) continue;
    if (!of_lane) of_lane = ARENA_ARRAY(tx_arena(tx), struct ff_strs, lanes.count);
    of_lane[i] = lines_split(tx_arena(tx), lane->tasks);
    count += of_lane[i].count;
  }
  if (!of_lane && count < 2) return FF_OK;
  struct ff_str *all = ARENA_ARRAY(tx_arena(tx), struct ff_str, count);
  count = 0;
  for (size_t i = 0; i < kinds.count; i++) all[count++] = kinds.items[i];
  for (size_t i = 0; of_lane && i < lanes.count; i++)
    for (size_t k = 0; k < of_lane[i].count; k++) all[count++] = of_lane[i].items[k];
  *out = names_sort_unique(all, count);
  return FF_OK;
}
