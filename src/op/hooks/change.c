/*
 * What the features do when any operation loads or changes a record: see op/hooks.h.
 */
#include "op/audit/audit.h"
#include "op/claim/set_keep.h"
#include "op/execution/internal_queue.h"
#include "op/execution/no_history.h"
#include "op/execution/pause.h"
#include "op/flow/cascade.h"
#include "op/hooks.h"
#include "op/limit/queue.h"
#include "op/limit/quota_permits.h"
#include "op/limit/step_slots.h"
#include "op/tx/overlay_impl.h"
#include "op/permit/notices.h"
#include "op/publish/listener.h"
#include "op/publish/subject.h"
#include "op/shard/definitions.h"
#include "op/stats/stats.h"
#include "op/step/dismissal.h"
#include "op/task/follow.h"

enum ff_rc hook_check_loaded(enum record_kind kind, const void *record, struct ff_error *e) {
  if (kind == RECORD_KIND_execution) return execution_check_stored(record, e);
  return kind == RECORD_KIND_edge_group ? edge_group_check(record, e) : FF_OK;
}

/* A run that is no longer active releases its slot in the quota (QU-21). */
static enum ff_rc release_quota_slot(struct tx *tx, const struct execution *before,
                                     const struct execution *after) {
  if (!before || uuid_is_nil(before->quota_policy_id) ||
      before->lifecycle_phase != FF_lifecycle_phase_active)
    return FF_OK;
  if (after && after->lifecycle_phase == FF_lifecycle_phase_active) return FF_OK;
  return quota_follow(tx, before);
}

/* On a sharded store, other members must learn of changes to budgets and to the slots of quotas. */
static enum ff_rc follow_permits(struct tx *tx) {
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < tx->staged.count; i++) {
    const struct slot *s = tx->staged.items[i];
    if (s->kind == RECORD_KIND_budget && config_is_home(tx_config(tx)))
      if (notice_follow_budget(tx, s->current, s->staged) == FF_MISS) worst = FF_MISS;
    if (s->kind == RECORD_KIND_quota && config_is_shard(tx_config(tx)))
      if (quota_permits_follow(tx, s->current, s->staged) == FF_MISS) worst = FF_MISS;
  }
  return worst;
}

/* Applies the change of each run to its events, quota, limits and requirement set. This includes the
 * runs that a quota unblocks during the loop. An unreadable record must not keep a run from ending. */
static enum ff_rc follow_executions(struct tx *tx) {
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < tx->staged.count; i++) {
    const struct slot *s = tx->staged.items[i];
    const struct execution *before = s->current;
    struct execution *after = s->staged;
    if (s->kind == RECORD_KIND_step && listener_follow(tx, s->current, s->staged) == FF_MISS)
      worst = FF_MISS;
    if (s->kind != RECORD_KIND_execution) continue;
    bool is_retried = before && after && before->terminal_outcome && !after->terminal_outcome;
    if (is_retried || (after && after->follows_task))
      if (task_follow_staged(tx, before, &after) == FF_MISS) worst = FF_MISS;
    if (after && after->paused_at && pause_follow(tx, after) == FF_MISS) worst = FF_MISS;
    if (after && after->dismissal) dismissal_follow(tx, before, after);
    if (after && after->no_history) no_history_follow(tx, before, after);
    if (after && (after->tags.len || after->has_subject_run || (!before && tx->newest_event)))
      if (subject_follow(tx, before, after) == FF_MISS) worst = FF_MISS;
    if (release_quota_slot(tx, before, after) == FF_MISS) worst = FF_MISS;
    if (execution_uses_tree(before) || execution_uses_tree(after))
      if (queue_follow(tx, before, after) == FF_MISS) worst = FF_MISS;
    if (before && before->step_slots.len)
      if (step_slots_follow(tx, before, after) == FF_MISS) worst = FF_MISS;
    if (after && after->required_capabilities.len)
      if (set_follow(tx, before, after) == FF_MISS) worst = FF_MISS;
  }
  return tx_config(tx)->shard_count && follow_permits(tx) == FF_MISS ? FF_MISS : worst;
}

enum ff_rc hook_operation_ran(struct tx *tx, enum ff_rc rc, void *result) {
  if (rc == FF_OK && tx->run->audit) rc = audit_record(tx, tx->run->audit, result);
  bool stands = rc == FF_OK || (rc != FF_MISS && tx->commit_on_error);
  if (stands && tx_config(tx) && config_is_home(tx_config(tx))) TRY(definitions_stamp(tx));
  return stands && follow_executions(tx) == FF_MISS ? FF_MISS : rc;
}

static void step_seal(struct step *s) { s->is_plain_wait = s->asked_at && !s->question.len; }

void hook_seal_record(struct tx *tx, enum record_kind kind, const void *before, void *after) {
  if (kind == RECORD_KIND_execution) execution_seal(before, after, tx->overlay->config);
  if (kind == RECORD_KIND_flow) flow_seal(after, tx->overlay->config);
  if (kind == RECORD_KIND_step) step_seal(after);
}

void hook_record_changed(struct tx *tx, enum record_kind kind, const void *before,
                         const void *after) {
  if (kind == RECORD_KIND_execution && before &&
      !queue_is_internal(((const struct execution *)before)->lane_id)) {
    execution_count(tx, before, after);
    stats_sample_execution(tx, before, after);
  }
  if (kind == RECORD_KIND_step) stats_sample_step(tx, before, after);
}
