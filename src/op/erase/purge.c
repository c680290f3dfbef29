/*
 * What retention and the due index need: purge_execution, list_due, refresh_due.
 *
 * A purge removes an execution and all that hangs on it, re-checking phase and time in its own
 * transaction, so that a replay in between wins (L-180). History entries stay (L-181).
 */
#include "op/erase/purge.h"
#include "op/child/after_failure.h"
#include "op/child/child.h"
#include "op/tx/commit_budget.h"
#include "op/due/walk.h"
#include "op/erase/deleted_parent.h"
#include "op/erase/expire_output.h"
#include "op/execution/attempt_timeout.h"
#include "op/execution/erasing.h"
#include "op/execution/generation.h"
#include "op/flow/flow.h"
#include "op/message/requests.h"
#include "op/publish/listener.h"
#include "op/publish/subject.h"
#include "op/step/incomplete_undo.h"
#include "op/stream/run_stream.h"

/* ---- purge_execution ---- */

static enum ff_rc purge_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct purge_execution_args *a = args;
  (void)prep, (void)arena;
  if (a->execution.partition < config->flow_partitions) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "execution_id",
                     "partition index %u out of range (num_flow_partitions=%u)",
                     a->execution.partition, config->flow_partitions);
}

static void purge_declare(struct declare *d, const void *args, const void *prep) {
  (void)prep;
  declare_execution(d, ((const struct purge_execution_args *)args)->execution);
}

/* L-151: an override of the policy stands; without one the caller's retention, if any, decides. */
static bool purge_due(const struct tx *tx, const struct execution *x, int64_t retention_ms) {
  if (x->erasing == HIDDEN_BY_RETENTION) return true;
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal || x->erasing) return false;
  if (retention_ms < 0 || execution_own_retention_ms(x) >= 0)
    return execution_purge_at(x, tx_config(tx)) <= tx_now(tx);
  return add_saturating(x->completed_at, retention_ms) <= tx_now(tx);
}

/* Before a member that its flow still needs is looked at again. */
#define FLOW_NEEDS_MS 10000

/* And a child that its parent needs: ever more seldom, since that may sleep for months. */
static int64_t parent_needs_ms(const struct tx *tx, const struct execution *x) {
  enum { DAY_MS = 86400000 };
  int64_t age_ms = tx_now(tx) - x->completed_at;
  return age_ms < FLOW_NEEDS_MS ? FLOW_NEEDS_MS : age_ms < DAY_MS ? age_ms : DAY_MS;
}

/* A run is deleted soon after its failure handler. */
static int64_t handler_needs_ms(const struct tx *tx, const struct execution *x, int64_t until) {
  enum { MARGIN_MS = 1000 };
  int64_t left_ms = until > tx_now(tx) ? until - tx_now(tx) : 0, most_ms = parent_needs_ms(tx, x);
  return left_ms < most_ms ? left_ms + MARGIN_MS : most_ms;
}

/* Trimming repeats this for each member, so it assumes that a large flow has such a failure. */
static enum ff_rc has_undismissed_failure(struct tx *tx, const struct flow *f, bool *found) {
  enum { MEMBERS_MAX = 100 };
  struct flow_member from = {.partition = f->partition, .flow_id = f->flow_id};
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  uint32_t failures = 0;
  *found = false;
  TRY(tx_scan_open(tx, INDEX_flow_member_by_flow, &from, false, MEMBERS_MAX, &scan));
  for (uint32_t seen = 0; seen < MEMBERS_MAX && !*found; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct flow_member *member = record;
    if (!member) break;
    if (member->last_outcome != FF_terminal_outcome_failed &&
        member->last_outcome != FF_terminal_outcome_expired)
      continue;
    struct execution key = {.partition = f->partition, .id = member->execution_id};
    const struct execution *run = NULL;
    enum ff_dismissal dismissal = FF_dismissal_none;
    tx_note(tx_get_execution(tx, &key, &run), &worst);
    if (run) tx_note(run_own_dismissal(tx, run, &dismissal), &worst);
    *found = run && !dismissal;
    failures++;
  }
  *found |= failures < f->t_failed + f->t_expired;
  return worst;
}

/* Retrying a failed member needs the other members, so by default they stay as long as it does. */
static enum ff_rc is_in_failed_flow(struct tx *tx, const struct execution *x, int64_t retention_ms,
                                    bool *needed) {
  const struct flow *f = NULL;
  int64_t failed_ms = tx_config(tx)->failed_retention_ms;
  if (uuid_is_nil(x->flow_id) || !failed_ms || execution_own_retention_ms(x) >= 0) return FF_OK;
  TRY(flow_get(tx, flow_of_member(x), &f));
  *needed = f && f->t_failed + f->t_expired &&
            add_saturating(f->last_member_end_at, failed_ms) > tx_now(tx);
  return *needed && retention_ms >= 0 ? has_undismissed_failure(tx, f, needed) : FF_OK;
}

/* Whether the run is within its normal retention, and has a failure that is not dismissed. */
static enum ff_rc awaits_retry(struct tx *tx, const struct execution *x, bool *needed) {
  struct run_dismissal dismissal;
  if (purge_due(tx, x, -1)) return FF_OK;
  *needed |= x->undo_alarm == UNDO_ALARM_OPEN;
  if (!run_has_failed(x)) return FF_OK;
  TRY(run_dismissal_of(tx, x, &dismissal));
  *needed |= !dismissal.reason;
  return FF_OK;
}

/* Whether retrying another execution that is still retained could need this one: a member of its
 * flow, or any of its ancestors. The caller's retention doesn't apply to undismissed failures. */
static enum ff_rc is_needed_by_retry(struct tx *tx, const struct execution *x, int64_t retention_ms,
                                     bool *needed) {
  enum { ANCESTORS_MAX = 16 }; /* each costs a load; deeper ones wait until the top is purged */
  enum ff_rc worst = FF_OK;
  for (int depth = 0; x && !*needed; depth++) {
    TRY(is_in_failed_flow(tx, x, retention_ms, needed));
    if (retention_ms >= 0) TRY(awaits_retry(tx, x, needed));
    TRY(child_reader(tx, x, &x));
    *needed |= x && (depth == ANCESTORS_MAX || !purge_due(tx, x, retention_ms));
    if (x && !*needed) tx_note(incomplete_undo_retains(tx, x, needed), &worst);
  }
  return worst;
}

struct attachments {
  const void *payload, *result; /* without their data */
  const struct policy *policy;
  const struct grant *grant;
  const struct restart *restart;
  const struct suspension *suspension;
};

/* Asks for everything before it answers FF_MISS: one round. */
static enum ff_rc load_attachments(struct tx *tx, const struct execution *x,
                                   struct attachments *at) {
  struct exec_id id = execution_id_of(x);
  enum ff_rc worst = FF_OK;
  if (execution_has_payload_record(x))
    tx_note(tx_get_for_deletion(tx, RECORD_KIND_payload, EXECUTION_KEY(payload, id), &at->payload),
            &worst);
  if (x->result_external)
    tx_note(tx_get_for_deletion(tx, RECORD_KIND_result, EXECUTION_KEY(result, id), &at->result),
            &worst);
  if (x->has_policy && !x->shared_policy)
    tx_note(tx_get_policy(tx, EXECUTION_KEY(policy, id), &at->policy), &worst);
  if (x->grant_expires_at) tx_note(tx_get_grant(tx, EXECUTION_KEY(grant, id), &at->grant), &worst);
  if (x->has_restart) tx_note(tx_get_restart(tx, EXECUTION_KEY(restart, id), &at->restart), &worst);
  if (x->waitpoint_count)
    tx_note(tx_get_suspension(tx, EXECUTION_KEY(suspension, id), &at->suspension), &worst);
  return worst;
}

/* The rows of one kind that belong to a run. */
struct owned_range {
  enum index_id index;
  const void *from;
  uint64_t expected; /* 0: the run has none */
  struct tx_scan scan;
};

static enum ff_rc delete_range(struct tx *tx, const struct execution *x, struct owned_range *range,
                               bool is_paged, bool is_withdrawn) {
  enum ff_rc worst = FF_OK;
  while (!is_paged || !tx_is_full(tx)) {
    const void *record = NULL;
    TRY(tx_scan_next(&range->scan, &record));
    if (!record) break;
    if (is_withdrawn && range->index == INDEX_step_by_execution)
      tx_note(dismissal_pass_to_child(tx, x, record), &worst);
    tx_delete(tx, index_infos[range->index].kind, record);
  }
  return worst;
}

#define OWNED(kind, rows) \
  {.index = INDEX_##kind##_by_execution, .from = EXECUTION_KEY(kind, id), .expected = (rows)}

static enum ff_rc delete_ranges(struct tx *tx, const struct execution *x, bool is_paged,
                                bool is_withdrawn) {
  enum { SOME = 64 }; /* if the run doesn't count these rows */
  struct exec_id id = execution_id_of(x);
  uint64_t streams = x->has_stream ? x->total_attempt_count + 1 : 0;
  uint64_t signals = x->waitpoint_count ? x->signal_seq + 1 : 0;
  /* BG-26: usage stays. Of executions that no budget binds the sweep finds the ledgers. */
  struct budget_ledger ledger = {.execution_partition = x->partition, .execution_id = x->id};
  struct owned_range ranges[] = {
      {.index = INDEX_budget_ledger_by_execution,
       .from = &ledger,
       .expected = text_present(x->budget_ids) ? 4 : 0},
      OWNED(tag_row, x->tag_rows),
      OWNED(attempt, x->total_attempt_count > 1 ? x->total_attempt_count : 0),
      OWNED(stream, streams),
      OWNED(summary, streams),
      OWNED(frame, x->has_stream ? SOME : 0),
      OWNED(step_output, x->has_step_output ? SOME : 0),
      OWNED(waitpoint, x->waitpoint_count),
      OWNED(signal, signals),
      OWNED(signal_dedup, signals),
      OWNED(suspend_replay, x->waitpoint_count),
      OWNED(step, x->step_count),
      OWNED(step_result, x->step_count ? 1 : 0),
      OWNED(step_log, x->step_log_bytes ? SOME : 0),
      OWNED(mail, x->mail_seq ? x->mail_count + 1 : 0),
      OWNED(sent_key, x->mail_seq),
      OWNED(inbound_request, x->request_count),
      OWNED(undone_step, x->undone_count),
  };
  enum ff_rc worst = FF_OK;
  for (struct owned_range *r = ranges; r < ranges + ARRAY_LEN(ranges); r++) {
    uint32_t rows = r->expected < COMMIT_ROWS ? (uint32_t)r->expected + 1 : COMMIT_ROWS;
    if (r->expected) tx_note(tx_scan_open(tx, r->index, r->from, false, rows, &r->scan), &worst);
  }
  TRY(worst);
  for (struct owned_range *r = ranges; r < ranges + ARRAY_LEN(ranges); r++)
    if (r->expected) tx_note(delete_range(tx, x, r, is_paged, is_withdrawn), &worst);
  return worst;
}

/* Whether the run's children inherit a dismissal. A hidden run may have lost the steps or ancestors
 * that decide this, so the first page of its deletion stores the result as a mark. */
static enum ff_rc is_run_withdrawn(struct tx *tx, const struct execution *x, bool *is_withdrawn) {
  struct run_dismissal dismissal;
  *is_withdrawn = false;
  if (!run_is_unsuccessful(x)) return FF_OK;
  *is_withdrawn =
      x->terminal_outcome == FF_terminal_outcome_cancelled || x->dismissal || x->replaced;
  if (*is_withdrawn || x->erasing || !x->child_count) return FF_OK;
  TRY(run_dismissal_of(tx, x, &dismissal));
  *is_withdrawn = dismissal.reason != FF_dismissal_none;
  return FF_OK;
}

/* A retry or continuing as new deletes steps, so only the family's ID range leads to their children. */
static enum ff_rc dismiss_former_children(struct tx *tx, const struct execution *x, bool is_paged) {
  enum { FAMILY_EXPECTED = 16 };
  bool may_have_former = x->child_count && (x->replay_count || x->generation);
  if (!may_have_former || x->erasing == HIDDEN_BY_ERASURE) return FF_OK;
  struct execution from = {.partition = x->partition};
  struct tx_scan scan;
  memcpy(from.id.b, x->id.b, FAMILY_PREFIX_BYTES);
  TRY(tx_scan_open(tx, INDEX_execution_by_id, &from, true, FAMILY_EXPECTED, &scan));
  for (uint32_t seen = 0; seen < COMMIT_SCANNED_ROWS && !(is_paged && tx_is_full(tx)); seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *run = record;
    if (!run || !family_has_same_prefix(run->id, x->id)) break;
    /* An older child belongs to a deleted run that had the same ID. */
    bool is_child = uuid_equal(run->parent_id, x->id) && run->created_at >= x->created_at;
    if (is_child && !run->erasing && run_is_unsuccessful(run))
      dismissal_mark(tx, run, FF_dismissal_parent);
  }
  return FF_OK;
}

enum ff_rc execution_delete(struct tx *tx, const struct execution *x, bool is_paged) {
  struct attachments at = {0};
  bool is_withdrawn;
  enum ff_rc worst = is_run_withdrawn(tx, x, &is_withdrawn);
  tx_note(delete_ranges(tx, x, is_paged, is_withdrawn), &worst);
  /* An unreadable neighbor must not prevent the deletion. */
  if (is_withdrawn && dismiss_former_children(tx, x, is_paged) == FF_MISS) tx_note(FF_MISS, &worst);
  if (is_paged && tx_is_full(tx)) {
    if (is_withdrawn) dismissal_mark(tx, x, FF_dismissal_parent);
    /* A retry would repeat the steps that are already deleted. */
    tx_edit_execution(tx, x)->erasing = x->erasing ? x->erasing : HIDDEN_BY_RETENTION;
    return worst;
  }
  tx_note(load_attachments(tx, x, &at), &worst);
  tx_note(flow_count_purged(tx, x), &worst);
  tx_note(exposed_values_delete(tx, x), &worst);
  tx_note(listeners_delete(tx, x), &worst);
  tx_note(subject_forget(tx, x), &worst);
  tx_note(incomplete_undo_delete(tx, x), &worst);
  TRY(worst);
  if (at.suspension) tx_delete_suspension(tx, at.suspension);
  if (at.payload) tx_delete_payload(tx, at.payload);
  if (at.result) tx_delete_result(tx, at.result);
  if (at.policy) tx_delete_policy(tx, at.policy);
  if (at.grant) tx_delete_grant(tx, at.grant);
  if (at.restart) tx_delete_restart(tx, at.restart);
  tx_delete_execution(tx, x);
  return FF_OK;
}

static enum ff_rc purge_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct purge_execution_args *a = args;
  struct purge_execution_result *r = result;
  const struct execution *x = NULL;
  bool kept = false;
  (void)prep;
  struct execution key = {.partition = a->execution.partition, .id = a->execution.uuid};
  TRY(tx_get_execution(tx, &key, &x));
  r->outcome = x ? FF_outcome_not_due : FF_outcome_not_found;
  if (!x || !purge_due(tx, x, a->retention_ms)) return FF_OK;
  if (run_outlasts_output(x)) return run_expire_output(tx, x, e);
  if (!x->erasing && generation_passes_at(x) > tx_now(tx)) {
    if (a->postpones) tx_edit_execution(tx, x)->purge_held_until = generation_passes_at(x);
    return FF_OK;
  }
  bool for_retry = false;
  enum ff_rc worst = flow_keeps(tx, x, &kept);
  tx_note(is_needed_by_retry(tx, x, a->retention_ms, &for_retry), &worst);
  int64_t handler_until;
  tx_note(after_failure_stored_until(tx, x, &handler_until), &worst);
  if (!x->erasing && (kept || for_retry || handler_until)) {
    int64_t hold_ms = for_retry ? parent_needs_ms(tx, x) : FLOW_NEEDS_MS;
    if (handler_until) hold_ms = handler_needs_ms(tx, x, handler_until);
    if (a->postpones)
      tx_edit_execution(tx, x)->purge_held_until = add_saturating(tx_now(tx), hold_ms);
    return FF_OK;
  }
  if (!x->erasing) tx_note(deleted_parent_record(tx, x), &worst);
  tx_note(execution_delete(tx, x, a->postpones), &worst); /* the rounds of loading are few */
  TRY(worst);
  r->outcome = FF_outcome_purged;
  return FF_OK;
}

const struct op_code op_code_purge_execution = {0, purge_prepare, purge_declare, purge_run};

/* ---- list_due ---- */

/* Stored due times rest on the configuration of the process that wrote them. What is not due by ours
 * is listed as stale, so that refresh_due can put it where it belongs. */

static struct execution due_start(const struct list_due_args *a) {
  if (!a->after) return (struct execution){0};
  return (struct execution){.next_due_at = a->after->stored_at,
                            .partition = a->after->execution.partition,
                            .id = a->after->execution.uuid};
}

static uint32_t due_phases(const struct list_due_args *a) {
  return a->only_finished ? 1U << FF_lifecycle_phase_terminal : DUE_ALL;
}

static void due_declare(struct declare *d, const void *args, const void *prep) {
  const struct list_due_args *a = args;
  struct execution from = due_start(a);
  (void)prep;
  declare_due(d, due_phases(a), &from, a->after, a->limit + 1);
  if (a->until) declare_due_until(d, due_phases(a), &from, a->after, a->until);
}

static void see_next_due(struct list_due_result *r, int64_t due_at) {
  if (due_at < r->next_due_at) r->next_due_at = due_at;
}

/* Of any kind. */
static bool is_due(const struct execution *x, const struct op_config *config, int64_t now) {
  int64_t due_at;
  (void)execution_due(x, config, 0, &due_at);
  return due_at <= now;
}

static enum ff_rc due_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  const struct list_due_args *a = args;
  struct list_due_result *r = result;
  struct due_item *items = ARENA_ARRAY(tx_arena(tx), struct due_item, a->limit);
  struct execution from = due_start(a);
  struct due_walk due;
  uint32_t future_expiries = 0;
  (void)prep, (void)e;
  r->now = tx_now(tx);
  r->next_due_at = r->from = INT64_MAX;
  TRY(due_open(tx, due_phases(a), &from, a->after, a->limit + 1, &due));
  while (r->seen < a->limit) {
    const struct execution *x = NULL;
    TRY(due_next(&due, &x));
    if (!x) break;
    bool is_postponed = a->purge_from > r->now && x->next_due_at < a->purge_from &&
                        execution_only_awaits_expiry(x);
    if (x->next_due_at > r->now) {
      /* Other work can become due between the expiries, so this looks past them, but for one page at most. */
      bool looks_past = is_postponed && ++future_expiries < a->limit;
      see_next_due(r, looks_past ? a->purge_from : x->next_due_at);
      if (looks_past) continue;
      break;
    }
    int64_t due_at;
    enum due_kind kind = execution_due(x, tx_config(tx), a->without, &due_at);
    bool others = due_at > r->now && is_due(x, tx_config(tx), r->now);
    if (due_at > r->now) {
      kind = DUE_STALE;
      see_next_due(r, due_at);
    }
    int64_t grace_ends_at = kind == DUE_LEASE_EXPIRY      ? lease_over_at(tx, x)
                            : kind == DUE_ATTEMPT_TIMEOUT ? attempt_times_out_at(tx, x)
                                                          : 0;
    bool waits = grace_ends_at > r->now;
    if (waits) see_next_due(r, grace_ends_at);
    if (waits && lease_has_unrecorded_grace(tx, x)) {
      kind = DUE_STALE; /* refresh_due records it */
      waits = false;
    }
    r->expired += kind == DUE_PURGE && execution_only_awaits_expiry(x);
    if (is_postponed && !others) see_next_due(r, a->purge_from);
    if (r->from == INT64_MAX && !(others && due_at == INT64_MAX)) r->from = x->next_due_at;
    r->seen++;
    r->last = (struct due_item){execution_id_of(x), kind, due_at, x->next_due_at};
    if (!others && !waits && !is_postponed) items[r->count++] = r->last;
  }
  r->items = items;
  return FF_OK;
}

const struct op_code op_code_list_due = {0, NULL, due_declare, due_run};

/* ---- refresh_due ---- */

static void refresh_declare(struct declare *d, const void *args, const void *prep) {
  const struct refresh_due_args *a = args;
  (void)prep;
  declare_execution(d, a->execution);
}

static enum ff_rc refresh_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct refresh_due_args *a = args;
  struct refresh_due_result *r = result;
  const struct execution *x = NULL;
  struct execution key = {.partition = a->execution.partition, .id = a->execution.uuid};
  (void)prep, (void)e;
  TRY(tx_get_execution(tx, &key, &x));
  r->outcome = x ? FF_outcome_updated : FF_outcome_not_found;
  if (!x) return FF_OK;
  struct execution *edit = tx_edit_execution(tx, x); /* sealing derives next_due_at */
  lease_record_grace(tx, edit);
  if (edit->purge_at) edit->purge_at = execution_purge_at(edit, tx_config(tx));
  bool unused = grant_needs_expiry(edit) && edit->grant_expires_at <= tx_now(tx);
  return unused ? grant_drop(tx, edit) : FF_OK; /* it has taken places */
}

const struct op_code op_code_refresh_due = {0, NULL, refresh_declare, refresh_run};
