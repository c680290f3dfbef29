/*
 * Which fields of which records are definitions, and what a change means for a shard's own records.
 */
#include "op/shard/definitions.h"

#include "base/lines.h"
#include "op/limit/admission.h"
#include "op/limit/undefined.h"
#include "op/permit/bounds.h"
#include "op/schedule/schedule.h"
#include "op/signal/keystore.h"
#include "op/task/follow_backlog.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/schedules.h"

/* ---- settings ---- */

static bool is_global_setting(const struct op_config *config, const void *row) {
  struct ff_str name = ((const struct setting *)row)->name;
  (void)config;
  return text_equal(name, keystore_current.name) || text_equal_c(name, TASKS_SETTING) ||
         text_equal_c(name, ADMISSION_FLOW_SETTING) || text_equal_c(name, GRACE_SETTING);
}

/* ---- queues and shares ---- */

/* A shard also registers the queues of its runs locally. */
static bool is_configured_lane(const struct op_config *config, const void *row) {
  const struct lane *lane = row;
  (void)config;
  return lane->lane_state != FF_lane_state_active || lane->tasks.len;
}

static bool lanes_equal(const void *a, const void *b) {
  const struct lane *x = a, *y = b;
  return x->lane_state == y->lane_state && x->paused_at == y->paused_at &&
         text_equal(x->tasks, y->tasks);
}

static enum ff_rc apply_lane(struct tx *tx, const void *copy, const void *original,
                             struct ff_error *error) {
  static const struct lane unconfigured = {.lane_state = FF_lane_state_active};
  const struct lane *wanted = original ? original : &unconfigured;
  struct lane *lane =
      copy ? tx_edit_lane(tx, copy) : definition_replace(tx, RECORD_KIND_lane, NULL, original);
  (void)error;
  lane->lane_state = wanted->lane_state;
  lane->paused_at = wanted->paused_at;
  lane->tasks = wanted->tasks;
  return hold_recheck_lane(tx, lane);
}

static uint32_t weight_of(const struct lane_share *share) { return share ? share->weight : 0; }

static bool has_weight(const struct op_config *config, const void *row) {
  (void)config;
  return weight_of(row) > 0;
}

static bool weights_equal(const void *a, const void *b) { return weight_of(a) == weight_of(b); }

static enum ff_rc apply_weight(struct tx *tx, const void *copy, const void *original,
                               struct ff_error *error) {
  struct lane_share *share =
      copy ? tx_edit_lane_share(tx, copy) : tx_insert_lane_share(tx, original);
  (void)error;
  share->weight = weight_of(original);
  return FF_OK;
}

/* ---- tasks and workers ---- */

static enum ff_rc apply_task(struct tx *tx, const void *copy, const void *original,
                             struct ff_error *error) {
  const struct registered_task *task = original ? original : copy;
  (void)error;
  if (copy && original) TRY(follow_backlog_begin(tx, copy, original));
  definition_replace(tx, RECORD_KIND_registered_task, copy, original);
  return hold_recheck(tx, task->name);
}

/* Heartbeats go to each shard directly. */
static bool workers_equal(const void *a, const void *b) {
  struct worker x = *(const struct worker *)a;
  const struct worker *y = b;
  x.last_heartbeat_ms = y->last_heartbeat_ms;
  x.expires_at = y->expires_at;
  return record_equal(RECORD_KIND_worker, &x, y);
}

static enum ff_rc apply_worker(struct tx *tx, const void *copy, const void *original,
                               struct ff_error *error) {
  const struct worker *worker = original ? original : copy;
  enum ff_rc worst = FF_OK;
  (void)error;
  definition_replace(tx, RECORD_KIND_worker, copy, original);
  for (struct ff_str rest = worker->tasks, line; lines_next(&rest, &line);)
    tx_note(hold_recheck(tx, line_pair(line).key), &worst);
  return worst;
}

/* ---- the schedules of tasks, which are copied only to the shard that fires them ---- */

static bool is_task_schedule(const struct op_config *config, const void *row) {
  const struct schedule *s = row;
  return schedule_belongs_to_task(s) &&
         (config_is_home(config) || config_owns(config, s->partition));
}

static struct schedule with_definition(struct schedule s, const struct schedule *from) {
  s.expression = from->expression;
  s.zone = from->zone;
  s.start_at = from->start_at;
  s.end_at = from->end_at;
  s.lane_id = from->lane_id;
  s.execution_kind = from->execution_kind;
  s.payload = from->payload;
  s.payload_encoding = from->payload_encoding;
  s.priority = from->priority;
  s.creator_identity = from->creator_identity;
  s.tags = from->tags;
  s.policy = from->policy;
  s.missed = from->missed;
  s.overlap = from->overlap;
  s.jitter_ms = from->jitter_ms;
  s.requested_jitter_ms = from->requested_jitter_ms;
  s.source = from->source;
  s.is_dynamic = from->is_dynamic;
  s.extra_limits = from->extra_limits;
  s.orphaned = from->orphaned;
  s.withdrawn_at = from->withdrawn_at;
  s.had_substitute = from->had_substitute;
  return s;
}

static bool schedules_equal(const void *a, const void *b) {
  struct schedule updated = with_definition(*(const struct schedule *)a, b);
  return record_equal(RECORD_KIND_schedule, a, &updated);
}

static enum ff_rc apply_schedule(struct tx *tx, const void *copy, const void *original,
                                 struct ff_error *error) {
  const struct schedule *wanted = original;
  const struct execution *run = NULL;
  (void)error;
  if (!copy || !wanted) {
    definition_replace(tx, RECORD_KIND_schedule, copy, wanted);
    return FF_OK;
  }
  TRY(schedule_running(tx, copy, &run));
  struct schedule *s = tx_edit_schedule(tx, copy);
  s->orphaned = wanted->orphaned;
  if (schedules_equal(s, wanted)) return FF_OK;
  bool has_same_times = text_equal(s->expression, wanted->expression) &&
                        text_equal(s->zone, wanted->zone) && s->start_at == wanted->start_at &&
                        s->end_at == wanted->end_at;
  if (s->withdrawn_at && !wanted->withdrawn_at) {
    schedule_reinstate(tx_arena(tx), s, has_same_times, 0, wanted->updated_at);
  } else if (!has_same_times) {
    int64_t changed_at = wanted->starts_after ? wanted->starts_after : wanted->updated_at;
    schedule_change_times(tx, s, wanted->next_at, changed_at);
  }
  *s = with_definition(*s, wanted);
  s->updated_at = wanted->updated_at;
  s->revision++;
  schedule_settle(s, run != NULL, tx_clock(tx, tx_now(tx)));
  return FF_OK;
}

/* ---- the schedules that a recreated shard has lost, whatever their source ---- */

static bool is_own_schedule(const struct op_config *config, const void *row) {
  return config_owns(config, ((const struct schedule *)row)->partition);
}

/* Home doesn't know which times have fired, so the schedule continues with its next time. */
static enum ff_rc restore_schedule(struct tx *tx, const void *copy, const void *original,
                                   struct ff_error *error) {
  const struct schedule *lost = original;
  (void)error;
  if (copy) return FF_OK;
  struct schedule fresh = {.partition = lost->partition,
                           .schedule_id = lost->schedule_id,
                           .namespace_ = lost->namespace_,
                           .name = lost->name,
                           .created_at = lost->created_at,
                           .updated_at = lost->updated_at,
                           .revision = lost->revision,
                           .paused_at = lost->paused_at,
                           .note = lost->note,
                           .starts_after = tx_clock(tx, tx_now(tx))};
  fresh = with_definition(fresh, lost);
  schedule_settle(&fresh, false, fresh.starts_after);
  definition_replace(tx, RECORD_KIND_schedule, NULL, &fresh);
  return FF_OK;
}

const struct definition_kind definition_lost_schedules = {RECORD_KIND_schedule, is_own_schedule,
                                                          schedules_equal, restore_schedule};

const struct definition_kind definition_kinds[] = {
    {RECORD_KIND_setting, is_global_setting, NULL, NULL},
    {RECORD_KIND_token_key, NULL, NULL, NULL},
    {RECORD_KIND_lane, is_configured_lane, lanes_equal, apply_lane},
    {RECORD_KIND_lane_share, has_weight, weights_equal, apply_weight},
    {RECORD_KIND_named_limit, limit_has_bounds, limit_bounds_equal, limit_copy_bounds},
    {RECORD_KIND_quota, quota_has_bounds, quota_bounds_equal, quota_copy_bounds},
    {RECORD_KIND_registered_task, NULL, NULL, apply_task},
    {RECORD_KIND_task_definition, NULL, NULL, NULL},
    {RECORD_KIND_event_subscription, NULL, NULL, NULL},
    {RECORD_KIND_worker, NULL, workers_equal, apply_worker},
    {RECORD_KIND_schedule, is_task_schedule, schedules_equal, apply_schedule},
};
const size_t definition_kind_count = ARRAY_LEN(definition_kinds);
